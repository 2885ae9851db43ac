-- A slow road: relay_main.lua MS FROM=TO ...    each "host:port"
--
-- Takes connections at FROM and passes on to TO, and back, each byte MS milliseconds after it came.
-- Prints `ready`; ends when stdin does. Lines of stdin make it a thief:
--
--   record         from now on, keep what passes
--   seen TEXT      did TEXT pass? prints `true` or `false`
--   count          prints how many connections there have been
--   block tls      from now on, close connections that begin with TLS; prints `done`
--   change, repeat change one bit of the next piece, or send it twice; prints `done` when that has happened
local uv = require "luv"

local MS = tonumber(arg[1])
local TLS_HANDSHAKE = 22

local recorded, plan, blocks_tls
local connections = 0

local function say(line)
  io.stdout:write(line, "\n")
  io.stdout:flush()
end

local function meddle(data)
  if recorded then recorded[#recorded + 1] = data end
  if not plan then return data end
  local at = #data // 2 + 1
  local changed = data:sub(1, at - 1) .. string.char(data:byte(at) ~ 1) .. data:sub(at + 1)
  data, plan = plan == "change" and changed or data .. data, nil
  say "done"
  return data
end

local function obey(line)
  if line == "record" then
    recorded = {}
  elseif line == "block tls" then
    blocks_tls = true
    say "done"
  elseif line == "count" then
    say(connections)
  elseif line == "change" or line == "repeat" then
    plan = line
  else
    local text = line:match "^seen (.*)$"
    say(tostring(table.concat(recorded):find(text, 1, true) ~= nil))
  end
end

local function close(handle)
  if not handle:is_closing() then handle:close() end
end

-- What comes from one side, and its end, reaches the other later.
local function pass(from, to, ends)
  local function later(fn)
    local timer = uv.new_timer()
    timer:start(MS, 0, function()
      timer:close()
      if not to:is_closing() then fn() end
    end)
  end
  from:read_start(function(err, data)
    local begins_with_tls = data and not ends.has_begun and data:byte() == TLS_HANDSHAKE
    ends.has_begun = true
    if blocks_tls and begins_with_tls then
      close(from)
      close(to)
      return
    end
    if data then
      data = meddle(data)
      later(function() to:write(data) end)
      return
    end
    from:read_stop()
    ends.seen = ends.seen + 1
    local both = ends.seen == 2
    later(function()
      if not err and not both then return to:shutdown() end
      close(from)
      close(to)
    end)
  end)
end

local function listen(host, port, to_host, to_port)
  local listener = uv.new_tcp()
  assert(listener:bind(host, port))
  assert(listener:listen(64, function()
    local here, there = uv.new_tcp(), uv.new_tcp()
    listener:accept(here)
    connections = connections + 1
    there:connect(to_host, to_port, function(err)
      if err then
        close(here)
        close(there)
        return
      end
      here:nodelay(true)
      there:nodelay(true)
      local ends = { seen = 0 }
      pass(here, there, ends)
      pass(there, here, ends)
    end)
  end))
end

for i = 2, #arg do
  local host, port, to_host, to_port = arg[i]:match "^(.-):(%d+)=(.-):(%d+)$"
  listen(host, math.tointeger(port), to_host, math.tointeger(to_port))
end
local sigpipe = uv.new_signal()
sigpipe:start("sigpipe", function() end) -- that a side has closed is no reason to end
local stdin = uv.new_pipe(false)
assert(stdin:open(0))
local orders = ""
stdin:read_start(function(_, data)
  if not data then os.exit(0) end
  orders = (orders .. data):gsub("([^\n]*)\n", function(line)
    obey(line)
    return ""
  end)
end)
say "ready"
uv.run()
