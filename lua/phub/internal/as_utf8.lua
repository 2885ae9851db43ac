--- Replaces each byte that is not part of valid UTF-8 with U+FFFD.
---@param text string
---@return string
return function(text)
  local parts, from = {}, 1
  while true do
    local is_valid, at = utf8.len(text, from)
    parts[#parts + 1] = text:sub(from, is_valid and -1 or at - 1)
    if is_valid then return table.concat(parts, "\u{FFFD}") end
    from = at + 1
  end
end
