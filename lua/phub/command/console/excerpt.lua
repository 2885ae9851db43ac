local lines = require "phub.command.base.lines"

--- A value of a history or of the tail, for `excerpt` in page/values.js.
---@param value any  from phub.inspect.excerpts
---@param cut? phub.excerpt.cut|false
---@return phub.value_text.short
return function(value, cut)
  return { text = lines.value(value, cut), is_cut = cut and cut ~= "nothing" or nil }
end
