---@param address string  a host, with or without a port
---@return boolean
return function(address)
  local host = address:lower():gsub(":%d+$", "")
  return host == "localhost" or host == "[::1]" or host:find "^127%.%d+%.%d+%.%d+$" ~= nil
end
