-- The lines of `phub tail` and `phub history`, as plain text.
local core = require "phub.core"
local out = require "phub.command.print"

local lines = {}

--- In UTC, as in the log.
---@param ms integer
---@return string
function lines.time(ms) return ("%s.%03dZ"):format(os.date("!%Y-%m-%dT%H:%M:%S", ms // 1000), ms % 1000) end

--- A string is quoted.
---@param value any
---@return string
function lines.value(value) return value == nil and "nil" or core.whole_text(value) end

---@param ended phub.tail.line|phub.actor.history_entry
---@return string
function lines.outcome(ended)
  return ended.reason == nil and ended.outcome or ("%s: %s"):format(ended.outcome, core.text(ended.reason))
end

---@param line phub.tail.line
---@return string
function lines.method(line)
  local method, outcome = line.method, lines.outcome(line)
  if line.args then
    local args = {}
    for i, arg in ipairs(line.args) do args[i] = arg == core.json_null and "nil" or lines.value(arg) end
    method = ("%s(%s)"):format(method, table.concat(args, ", "))
    if line.outcome == "ok" then outcome = "ok: " .. lines.value(line.result) end
  end
  return out.plain(table.concat({ lines.time(line.time), line.actor, method, line.sender, outcome,
    ("%.2f ms"):format(line.ms) }, "  "))
end

---@param count integer
---@param node string
---@return string
function lines.lost(count, node)
  return out.plain(("-- lines of %s lost, because the output is too slow: %d"):format(node, count))
end

return lines
