-- Reads lines of bounded length, so that a client cannot exhaust the server's memory.
local MOST = 8192 -- bytes

--- Returns the next line, or nil if the line is too long or the connection is closed.
return function(client)
  local bytes = {}
  for i = 1, MOST do
    local byte = client:receive(1) -- cheap, because the socket is buffered
    if not byte then return end
    if byte == "\n" then return (table.concat(bytes):gsub("\r$", "")) end
    bytes[i] = byte
  end
end
