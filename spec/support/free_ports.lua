-- Ports for the nodes and servers of a test.
--
-- The system may give a port of its own range to any other socket in between, so these lie below that range. Each test
-- process has a block of them, which it owns by listening on the block's first port.
local uv = require "luv"

local FIRST, BLOCKS, BLOCK_SIZE = 12000, 100, 200

local block, offset = nil, 0

local function listen(port)
  local socket = uv.new_tcp()
  if socket:bind("127.0.0.1", port) and socket:listen(1, function() end) then return socket end
  socket:close()
end

local function own_block()
  for i = 1, BLOCKS do
    local first = FIRST + (math.tointeger(uv.os_getpid()) + i) % BLOCKS * BLOCK_SIZE
    local socket = listen(first)
    if socket then
      socket:unref()
      return first
    end
  end
  error "other processes own all blocks of ports"
end

local function next_port()
  for _ = 1, BLOCK_SIZE do
    offset = offset % (BLOCK_SIZE - 1) + 1
    local socket = listen(block + offset)
    if socket then
      socket:close()
      return block + offset
    end
  end
  error "all ports of the block are in use"
end

---@param n integer
---@return integer[]
return function(n)
  block = block or own_block()
  local ports = {}
  for i = 1, n do ports[i] = next_port() end
  uv.run "nowait"
  return ports
end
