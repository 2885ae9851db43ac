-- A value of a history or of the tail, for `excerpt` in page/values.js.
local excerpts = require "phub.inspect.excerpts"
local lines = require "phub.command.base.lines"
local state_json = require "phub.command.state.json"

-- A message may hold what no state can, such as a reference.
---@param value any
---@return string
local function text_of(value)
  local ok, text = pcall(state_json.text, value)
  local is_readable = ok and not text:find('{"$packed":', 1, true)
  return is_readable and text or lines.value(value)
end

--- What remains of a large table is its text, which quotes would pass off as a string.
---@param value any  from phub.inspect.excerpts
---@return { text: string, is_cut: boolean }
return function(value)
  local is_cut = excerpts.is_cut(value)
  local is_table_text = is_cut and value:find "^{%C*$" and utf8.len(value)
  return { text = is_table_text and value or text_of(value), is_cut = is_cut }
end
