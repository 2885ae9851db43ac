-- Displays a small table of nodes. On a terminal the table is redrawn in place. Otherwise it is
-- printed only on request.
local screen = {}

local ROW = "  %-7s %8s  %-8s %9s  %s"
local BAR_WIDTH = 40

local is_terminal = os.execute("test -t 1") == true
local shown = 0 -- number of table lines currently at the bottom of the terminal

local function erase()
  if shown > 0 then io.stdout:write(("\27[%dA\27[J"):format(shown)) end
  shown = 0
end

local function lines_of(nodes, title, total)
  local lines = { (ROW:format("node", "pid", "state", title, ""):gsub("%s+$", "")) }
  for _, n in ipairs(nodes) do
    local count = n.count or 0
    local bar = ("#"):rep(math.ceil(BAR_WIDTH * count / math.max(total, 1)))
    lines[#lines + 1] = ROW:format(n.short, n.pid, n.state, n.count or "-", bar)
        :gsub("%s+$", "")
  end
  return lines
end

--- Prints a permanent line above the table.
function screen.say(...)
  erase()
  print(string.format(...))
  io.stdout:flush()
end

--- Prints the title of an act.
function screen.heading(text)
  screen.say(is_terminal and "\27[1m%s\27[0m\n%s" or "%s\n%s", text, ("-"):rep(#text))
end

--- Redraws the table. Does nothing if the output is not a terminal.
---@param nodes demo.node[]
---@param title string  what the nodes' counts are, such as "children"
---@param total integer  the count that fills a bar
function screen.update(nodes, title, total)
  if not is_terminal then return end
  erase()
  local lines = lines_of(nodes, title, total)
  io.stdout:write(table.concat(lines, "\n"), "\n")
  io.stdout:flush()
  shown = #lines
end

--- Prints the table permanently.
function screen.table(nodes, title, total)
  erase()
  print(table.concat(lines_of(nodes, title, total), "\n"))
  io.stdout:flush()
end

return screen
