-- The clients for Lua and JavaScript without the node's work, and the node's work for the clients of gateway.socket.
local gateway = require "spec.app.support.gateway"
local os_process = require "spec.support.os_process"
local served = require "spec.app.bench.breadth.served"
local timing = require "spec.bench.breadth.timing"
local websocket = require "spec.app.support.websocket"

local once, often, list_of = timing.once, timing.often, timing.list_of

local function answer(text)
  local id, watched = text:match '^{"id":(%d+)', text:match '^{"watch":(".*")'
  if id then return '{"id":' .. id .. ',"result":true}' end
  if watched then return '{"actor":' .. watched .. ',"view":1}' end
  if text:find '^{"token"' then return '{"ready":true,"max_bytes":1048576,"nonce":"n"}' end
end

-- A gateway in memory, which answers the requests of one update in the next.
local function open_in_memory(_, on)
  local answers, connection = {}, { close = function() end }
  function connection.send(text) answers[#answers + 1] = answer(text) end
  function connection.update()
    local due = answers
    answers = {}
    for _, text in ipairs(due) do on.message(text) end
  end
  on.open()
  return connection
end

local function connect(open)
  return require "phub_client".connect { url = "ws://gateway", user = "ann", json = require "cjson", open = open,
    now = function() return 0 end }
end

local function lua_client(n)
  local client, left = connect(open_in_memory), 0
  local function count(result)
    assert(result)
    left = left - 1
  end
  local function for_all(what, begin)
    left = n
    once(what, n, function()
      for i = 1, n do begin(i) end
      while left > 0 do client:update() end
    end)
  end
  for_all("calls of many actors", function(i) client:actor("lot", i):call("offer", { price = i }, count) end)
  for_all("calls of one actor", function(i) client:actor("lot", 1):call("offer", { price = i }, count) end)
  for_all("watch", function(i) client:actor("lot", i):watch { on_view = count } end)
  often("an idle update beside the watches, a call", 1, function() client:update() end)
  local offline = connect(function() return { send = function() end, close = function() end } end)
  for i = 1, n do offline:actor("lot", 1):call("offer", { price = i }, count) end
  often("an update beside queued calls, a call", 1, function() offline:update() end)
  for _, text in ipairs { { "English", "hello, world" }, { "Japanese", "こんにち" } } do
    local arguments = { text = text[2]:rep(n) }
    often("12 bytes of an argument in " .. text[1], n, function()
      connect(open_in_memory):actor("lot", 1):call("say", arguments)
    end)
  end
end

local function javascript_client(n)
  served.run(served.APPLICATION, { "--budget", "watches=100000", "--budget", "calls=100000" }, function(node)
    local url = "http://127.0.0.1:" .. node.port
    local path = timing.write("client.mjs", (select(2, node:get "/_client.js")))
    local script = gateway.own(os_process.start("node", {
      args = { "spec/app/bench/breadth/client.mjs", path, url, websocket.token "ann", tostring(n) },
    }))
    assert(script:wait(600000).code == 0, script.errors)
    for seconds, what in script.out:gmatch "(%S+) ([^\n]+)" do timing.report(what, tonumber(seconds)) end
  end)
end

local DEVICES = [[
phub.gateway.socket("/devices/{name}", {
  accept = function(request) return { sub = request.params.name } end,
  open = function() phub.topic.subscribe "all" end,
  message = function(ws, data)
    if data == "all" then phub.topic.publish("all", "news") else ws:send(data) end
  end,
  info = function(ws, message) ws:send(message[3]) end,
})
]]

local UPGRADE = { Upgrade = "websocket", Connection = "Upgrade", ["Sec-WebSocket-Version"] = 13, Authorization = false,
  ["Sec-WebSocket-Key"] = "dGhlIHNhbXBsZSBub25jZQ==", ["Content-Length"] = false }

local function sockets(n)
  served.run(served.APPLICATION .. DEVICES, {}, function(node)
    local devices
    local function send(device, text) assert(device:send(websocket.frame(websocket.TEXT, text))) end
    local function expect(device, text) assert(device:receive(#text + 2):sub(3) == text) end
    once("a handshake", n, function()
      devices = list_of(n, function(i)
        local connection = node:connect()
        assert(connection:send("GET", "/devices/d" .. i, nil, UPGRADE):response() == 101)
        connection.socket:setoption("tcp-nodelay", true)
        return connection.socket
      end)
    end)
    often("an echo on each socket", n, function()
      for _, device in ipairs(devices) do send(device, "status") end
      for _, device in ipairs(devices) do expect(device, "status") end
    end)
    often("an echo on one of them, a call", 1, function()
      send(devices[1], "status")
      expect(devices[1], "status")
    end)
    often("a topic's message to each socket", n, function()
      send(devices[1], "all")
      for _, device in ipairs(devices) do expect(device, "news") end
    end)
    once("a closing handshake", n, function()
      for _, device in ipairs(devices) do device:send(websocket.frame(websocket.CLOSE, "\3\232")) end
      for _, device in ipairs(devices) do
        expect(device, "\3\232")
        device:close()
      end
    end)
  end)
end

return {
  { name = "lua-client", counts = "calls or watches", size = 200, run = lua_client, is_plain = true },
  { name = "js-client", counts = "calls or watches", size = 100, run = javascript_client, is_plain = true },
  { name = "gateway.socket", counts = "sockets", size = 80, run = sockets, is_plain = true },
}
