local command = require "phub.command"
local core = require "phub.core"
local decode_fields = require "phub.internal.log".decode_fields
local link = require "phub.command.base.link"
local out = require "phub.command.base.print"

local LOOK_MS = 1000

local function before(a, b)
  if a.time ~= b.time then return a.time < b.time end
  if a.node ~= b.node then return a.node < b.node end
  return a.number < b.number
end

-- The lines of all nodes in their order; `read` gets the last one by node.
local function next_lines(answer, read)
  local lines = {}
  for node, list in pairs(answer) do
    for _, line in ipairs(list or {}) do
      line.node, read[node] = node, { number = line.number, time = line.time }
      lines[#lines + 1] = line
    end
  end
  table.sort(lines, before)
  return lines
end

-- Names the nodes that have not answered: each once, until it does.
local function tell_silent(answer, told)
  for node, list in pairs(answer) do
    if not list and not told[node] then out.complain(node .. " has not answered: its log is not shown") end
    told[node] = not list
  end
end

local function lacks_node(answer)
  for _, list in pairs(answer) do
    if not list then return true end
  end
  return false
end

local function show(line, as_json)
  if as_json then
    decode_fields(line)
    return out.json(line)
  end
  if line.fields then line.level = "app " .. line.level end
  if line.fields and line.fields ~= "{}" then line.message = line.message .. " " .. line.fields end
  local again = line.repeated and (" (again, %d times)"):format(line.repeated) or ""
  out.line(out.plain(("%s %s %s: %s%s"):format(line.time, line.node, line.level, line.message, again)))
end

return {
  summary = "prints the recent log messages of all nodes",
  notes = "Each node keeps 1,000 lines of phub and 1,000 of the program. With --json, each line is a separate object.",
  asks = true,
  options = {
    level = { value = "LEVEL", help = "error: only errors; warn: errors and warnings" },
    follow = { help = "keep printing new lines until interrupted" },
  },
  run = function(given, node)
    if given.level and given.level ~= "error" and given.level ~= "warn" then
      return command.misused "--level: error or warn expected"
    end
    local read, told = {}, {}
    while true do
      local answer, err = node:ask { "logs", read, given.level }
      if not answer and given.follow then
        node = link.reopen(node, err, given.at)
        if node then answer, err = node:ask { "logs", read, given.level } end
      end
      if not answer then return command.failed(err) end
      tell_silent(answer, told)
      for _, line in ipairs(next_lines(answer, read)) do show(line, given.json) end
      if not (given.follow and out.flush()) then return lacks_node(answer) and command.NO or nil end
      core.sleep(LOOK_MS)
    end
  end,
}
