-- luajit lua_client_run.lua ADAPTER TOKEN URL...: calls sequence/ann, until 100 calls after the end of its input.
-- By then a gap in the events must have been reported.
package.path = "lua/?.lua;examples/clients/?.lua;" .. package.path
local socket = require "socket"
local open = require "luasocket_open"

io.stdout:setvbuf "line"

local poll = function() end
if arg[1] == "defold" then -- a stand-in with the documented interface of Defold's extension
  local websocket = { EVENT_CONNECTED = 0, EVENT_DISCONNECTED = 1, EVENT_MESSAGE = 2, DATA_TYPE_TEXT = "text" }
  function websocket.connect(url, _, callback)
    local connection
    local function pass(event)
      return function(text) callback(nil, connection, { event = event, message = text }) end
    end
    connection = require "luasocket_open"(url, { open = pass(0), close = pass(1), message = pass(2) })
    poll = function() return pcall(connection.update) or pass(1)() end
    return connection
  end
  function websocket.send(connection, text, options) connection.send(assert(options.type == "text") and text) end
  function websocket.disconnect(connection) connection.close() end
  rawset(_G, "websocket", websocket)
  open = require "defold_open"
end

local client = require "phub_client".connect {
  url = { select(3, ...) }, token = arg[2], json = require "cjson", open = open, now = socket.gettime,
  on_error = function(err) error(tostring(err)) end,
}
local function run_until(condition)
  while not condition() do
    poll()
    client:update()
    socket.sleep(0.002)
  end
end

local sequence, denied = client:actor("sequence", "ann"), nil
local sent, answered, last, shown, expected, has_missed = 0, 0, math.huge, nil, 1, false
client:actor("sequence", "bob"):watch { on_error = function(err) denied = err.status end }
sequence:watch {
  on_view = function(view) shown = view and view.last or 0 end,
  on_event = function(name, number)
    assert(name == "added" and number == (expected or number), "a gap that was not reported")
    expected = number + 1
  end,
  on_missed = function() expected, has_missed = nil, true end,
}
run_until(function() return shown == 0 and denied == 403 end)

local function add()
  if sent >= last then return end
  sent = sent + 1
  local number, text = sent, sent % 25 == 0 and ("é"):rep(sent % 50 == 0 and 40000 or 100) or nil
  sequence:call("add", { number = number, text = text }, function(result, err)
    answered = answered + 1
    assert(result == (text or number) and answered == number, tostring(err))
    if answered == 50 then print "running" end
    add()
  end)
end
for _ = 1, 10 do add() end
run_until(function() return socket.select({ { getfd = function() return 0 end } }, nil, 0)[1] end)
last = sent + 100
run_until(function() return has_missed and answered == last and shown == last and (expected or last + 1) > last end)

local refusal, view
sequence:call("add", { number = 1 }, function(_, err) refusal = err end)
sequence:view(function(result) view = result end)
run_until(function() return view end)
assert(view.last == last and refusal.reason == "out_of_order" and refusal.details.last == last)
client:close()
print "done"
