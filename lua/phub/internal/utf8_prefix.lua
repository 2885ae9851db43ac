--- The beginning of a text, of at most this many bytes. No UTF-8 character is split.
---@param text string
---@param bytes integer
---@return string
return function(text, bytes)
  if #text <= bytes then return text end
  local last = bytes
  while last > bytes - 3 and text:byte(last + 1) & 0xC0 == 0x80 do last = last - 1 end
  return text:sub(1, last)
end
