--- Writes each byte as \xNN.
---@param bytes string
---@return string
return function(bytes)
  return (bytes:gsub(".", function(byte) return ("\\x%02x"):format(byte:byte()) end))
end
