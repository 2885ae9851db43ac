-- The lines of `phub tail` and `phub history`, as plain text.
local core = require "phub.core"
local errors = require "phub.internal.error"
local excerpts = require "phub.inspect.excerpts"
local hex = require "phub.internal.hex_escapes"
local out = require "phub.command.base.print"
local timestamp = require "phub.internal.timestamp"

local lines = {}

---@param value any  json.null stands for nil
---@param cut? phub.excerpt.cut|false
---@return string
function lines.value(value, cut)
  if value == nil or value == core.json_null then return "nil" end
  return excerpts.text(value, cut)
end

local WIDE_BLANKS = { "\xC2\xA0", "\xE2\x80[\x80-\x8A\xAF]", "\xE2\x81\x9F", "\xE3\x80\x80" }

--- Two blanks separate columns. So a user's text keeps only single spaces between words, and other blanks become visible.
---@param text string
---@return string
function lines.cell(text)
  for _, blank in ipairs(WIDE_BLANKS) do text = text:gsub(blank, hex) end
  return (text:gsub("  +", hex):gsub("^ ", hex):gsub(" $", hex))
end

---@param ended phub.tail.line|phub.actor.history_entry
---@return string
function lines.outcome(ended)
  local reason = ended.reason
  if reason == nil then return ended.outcome end
  if errors.is(reason) then reason = core.text(reason) end
  return lines.cell(ended.outcome .. ": " .. (type(reason) == "string" and reason or lines.value(reason)))
end

---@param line phub.tail.line
---@return string
function lines.method(line)
  local method, outcome = lines.cell(line.method), lines.outcome(line)
  if line.args then
    local args = {}
    for i, arg in ipairs(line.args) do args[i] = lines.value(arg, line.arg_cuts and line.arg_cuts[i]) end
    method = ("%s(%s)"):format(method, table.concat(args, ", "))
    if line.outcome == "ok" then outcome = "ok: " .. lines.value(line.result, line.result_cut) end
  end
  return out.plain(table.concat({ timestamp.precise_utc(line.time), lines.cell(line.actor), method,
    lines.cell(line.sender), outcome, ("%.2f ms"):format(line.ms) }, "  "))
end

---@param count integer
---@param node string
---@return string
function lines.lost(count, node)
  return out.plain(("-- lines of %s lost, because the output is too slow: %d"):format(node, count))
end

return lines
