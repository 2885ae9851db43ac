-- Passes connections on, between a port of 127.0.0.1 and a Unix socket. Two of these lead into a network namespace.
--
--   lua tunnel_main.lua FROM TO     each is a port or a path; prints "ready" and the port that it listens on
local uv = require "luv"

local from, to = arg[1], arg[2]

local function new_stream(place) return tonumber(place) and uv.new_tcp() or uv.new_pipe() end

local function close(stream)
  if not stream:is_closing() then stream:close() end
end

local function pass(source, sink)
  source:read_start(function(_, bytes)
    if bytes then return sink:write(bytes) end
    close(source)
    if not sink:shutdown(function() close(sink) end) then close(sink) end
  end)
end

local server = new_stream(from)
if tonumber(from) then assert(server:bind("127.0.0.1", tonumber(from))) else assert(server:bind(from)) end
assert(server:listen(64, function()
  local client, target = new_stream(from), new_stream(to)
  server:accept(client)
  local function on_connect(err)
    if err then return close(client), close(target) end
    pass(client, target)
    pass(target, client)
  end
  if tonumber(to) then target:connect("127.0.0.1", tonumber(to), on_connect) else target:connect(to, on_connect) end
end))
uv.new_signal():start("sigpipe", function() end)
io.stdout:write("ready ", tonumber(from) and server:getsockname().port or "", "\n"):flush()
uv.run()
