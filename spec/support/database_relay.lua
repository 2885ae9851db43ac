-- A TCP relay to PostgreSQL with faults. It runs in the spec's event loop, so only while the spec waits.
--
--   relay.lose = 5      the next write of a hub arrives without so many bytes, and its connection goes silent
--   relay.pause = 50    ms between two pieces of 8 KB on the way to the server
--   relay.refuse = true new connections are closed at once
--   relay.delay = 3000  ms until a new connection is served
--   relay.cut()         closes all connections
--   relay.forget()      they go silent instead, as behind a firewall. New ones work
local uv = require "luv"

local PIECE = 8192

local function close(...)
  for _, handle in ipairs { ... } do
    if not handle:is_closing() then handle:close() end
  end
end

local function forward(relay, client, server, timer)
  local receive
  local function trickle(data)
    server:write(data:sub(1, PIECE))
    if #data <= PIECE then return client:read_start(receive) end
    timer:start(relay.pause, 0, function() trickle(data:sub(PIECE + 1)) end)
  end
  function receive(_, data)
    if not data then return close(client, server, timer) end
    if relay.lose and data:find("phub.write", 1, true) then
      server:write(data:sub(1, -1 - relay.lose))
      client:read_stop()
      server:read_stop()
      relay.lose = nil
    elseif relay.pause then
      client:read_stop()
      trickle(data)
    else
      server:write(data)
    end
  end
  client:read_start(receive)
  server:read_start(function(_, data)
    if data then client:write(data) else close(client, server, timer) end
  end)
end

---@param postgres spec.postgres
---@return { port: integer, lose: integer?, pause: integer?, stop: fun() }
return function(postgres)
  local listener, sigpipe = uv.new_tcp(), uv.new_signal()
  local relay, handles = {}, { listener, sigpipe }
  sigpipe:start("sigpipe", function() end)
  assert(listener:bind("127.0.0.1", 0))
  assert(listener:listen(16, function()
    local client, server, timer = uv.new_tcp(), uv.new_tcp(), uv.new_timer()
    table.move({ client, server, timer }, 1, 3, #handles + 1, handles)
    listener:accept(client)
    if relay.refuse then return close(client, server, timer) end
    server:connect(postgres.host, postgres.port, function(err)
      if err then return close(client, server, timer) end
      client:nodelay(true)
      server:nodelay(true)
      if not relay.delay then return forward(relay, client, server, timer) end
      timer:start(relay.delay, 0, function() forward(relay, client, server, timer) end)
    end)
  end))
  relay.port = listener:getsockname().port
  function relay.cut() close(table.unpack(handles, 3)) end
  function relay.forget()
    for i = 3, #handles do
      if handles[i]:get_type() == "tcp" and not handles[i]:is_closing() then handles[i]:read_stop() end
    end
  end
  function relay.stop() close(table.unpack(handles)) end
  return relay
end
