-- The lines that a player and its nodes write for main.lua. They go to stdout, which outlives a node that is killed.
-- Writing takes simulated time, so all lines are written even if nobody wants a trace.
local report = {}

local source, clock = "test", function() return 0 end

--- Sets who writes the following lines of this Lua state.
---@param now fun(): number
function report.set_source(name, now)
  source = name
  clock = now
end

local function write(kind, text) io.write(("%s %.1f %s %s\n"):format(kind, clock(), source, text)) end

---@param line string  with its newline, unless a crash has cut it off
---@return string? kind  nil for such a line, and for other output
---@return string text
function report.parse(line) return line:match "^(%l+) [%d.]+ %S+ (.*)\n$" end

function report.show(value)
  if type(value) == "function" then return "fn" end
  if type(value) ~= "table" or getmetatable(value) then return tostring(value) end
  local items = {}
  for key, item in pairs(value) do
    table.insert(items, (math.type(key) and "" or tostring(key) .. "=") .. report.show(item))
  end
  if #items ~= #value then table.sort(items) end
  return "{" .. table.concat(items, ",") .. "}"
end

--- Much cheaper than `show`: of a table it has only the id, the timeout or the first element.
function report.brief(value)
  if type(value) ~= "table" or getmetatable(value) then return tostring(value) end
  local label = value.id or value.hub_id or value.child or value.timeout or value[1] or ""
  return "{" .. report.brief(label) .. "}"
end

function report.begin_seed(seed)
  write("seed", seed)
  io.flush() -- the player may crash
end

function report.end_seed() write("end", "") end

function report.trace(format, ...) write("trace", format:format(...)) end

function report.call(format, ...) write("call", format:format(...)) end

--- A fact for checks/ledger.lua.
function report.note(fact, id, detail) write("note", ("%s %s %s"):format(fact, id, detail or "-")) end

function report.fail(format, ...) write("fail", (format:format(...):gsub("\n%s*", " | "))) end

return report
