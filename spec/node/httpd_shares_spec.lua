-- The HTTP server counts the buffered bytes of each owner, and aborts the transfers of the owner who holds most.
local phub = require "phub"
local core = require "phub.core"
local socket = require "socket"

local SIZE, ROOM = 100000, 10 -- of a response, and how many of them the server buffers

--- Takes one request from each of `count` clients. The server does not run afterwards, so it sends nothing.
local function take_requests(server, count)
  local host, port = server:endpoints():match "^(.*):(%d+)$"
  local clients, handles = {}, {}
  for i = 1, count do
    clients[i] = assert(socket.connect(host, port))
    assert(clients[i]:send "GET / HTTP/1.1\r\nHost: localhost\r\n\r\n")
    repeat
      server:accept(1)
      server:run()
      handles[i] = server:take()
    until handles[i]
  end
  return handles, clients
end

it("an owner's transfer does not give way to those of another owner with a similar number", function()
  local MODEST, GREEDY = 7 + (1 << 32), 7
  local held = {}
  phub.run(function()
    local server = assert(core.httpd_start("127.0.0.1:0", SIZE, ROOM * SIZE, 600000, false))
    local handles, clients = take_requests(server, 2 * ROOM)
    for i, handle in ipairs(handles) do
      server:reply(handle, 200, {}, ("x"):rep(SIZE), nil, i == 1 and MODEST or GREEDY)
    end
    held.modest = server:unsent(MODEST)
    held.greedy = server:unsent(GREEDY)
    server:close()
    for _, client in ipairs(clients) do client:close() end
  end)
  assert.same({ modest = SIZE, greedy = (ROOM - 1) * SIZE }, held)
end)
