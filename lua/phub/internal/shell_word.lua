--- The text as one word of a shell command, in quotes unless it needs none.
---@param text string
---@return string
return function(text)
  if text:find "^[A-Za-z0-9_./:@,-]+$" then return text end
  return "'" .. text:gsub("'", [['\'']]) .. "'"
end
