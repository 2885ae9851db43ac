-- A game lobby server. Players open its web page, enter a lobby, chat and play. The players in one lobby may be
-- connected to different nodes.
--
--   lua5.4 examples/lobby/lobby.lua one 8001      the first node: open http://127.0.0.1:8001 in a browser
--   lua5.4 examples/lobby/lobby.lua two 8002      a second node, which shares the lobbies
--   lua5.4 examples/lobby/lobby.lua three 8003    a third one, so that a majority is left after a crash
local folder = arg[0]:match "^(.-)[^/]*$"
package.path = folder .. "?.lua;" .. package.path
  .. ";/usr/share/lua/5.3/?.lua;/usr/share/lua/5.1/?.lua" -- where Debian installs lua-http

local phub = require "phub"
require "phub.cqueues" -- load before lua-http, so that lua-http lets other processes run
local http_headers, http_server = require "http.headers", require "http.server"
local json, websocket = require "dkjson", require "http.websocket"
local process, topic = phub.process, phub.topic

-- Lists the players in the lobby, with their points.
local function players(lobby, points)
  local list = {}
  for _, name in pairs(topic.subscribers(lobby)) do
    list[#list + 1] = { name = name, points = points[name] or 0 }
  end
  return list
end

-- Returns the player's next message, or nil if the connection should be closed.
local function hear(browser)
  local text = browser:receive()
  return text and #text <= 1000 and text or nil
end

-- Forwards a player's messages to the lobby.
local function pass_on(browser, hub, lobby, player)
  for text in hear, browser do
    if not hub:call(lobby, { player = player, text = text }) then break end
  end
  process.exit "closed" -- also terminates the linked `play` process
end

-- Sends the lobby's updates to a player. The player's first message is their name.
local function play(browser, hub, path)
  local _ <close> = setmetatable({}, { __close = function() browser.socket:close() end })
  local player = #path < 256 and hear(browser) -- a topic name has at most 255 bytes
  if not player then return end
  topic.subscribe(path, { info = player, presence = true })
  local lobby = { id = path, start = { "guess", "start", { path } }, durable = true, sleep_after = 5000 }
  local news = hub:call(lobby, "enter")
  if not news then return end
  process.spawn_link(function() pass_on(browser, hub, lobby, player) end)
  local points = news.points
  while browser:send(json.encode {
    text = news.text, node = news.node, players = news.points and players(path, points),
  }) do
    local kind, _, message = table.unpack(process.receive())
    news = kind == "topic" and message or { points = points } -- otherwise a player has joined or left
    points = news.points or points
  end
  process.exit "closed"
end

-- Handles an HTTP request, either for the web page or for a WebSocket connection.
local function answer(stream, hub, page)
  local request = stream:get_headers()
  if not request then return end
  local browser = websocket.new_from_stream(stream, request)
  if browser then
    assert(browser:accept())
    process.spawn(function() play(browser, hub, request:get ":path") end)
  else
    local headers = http_headers.new()
    headers:append(":status", "200")
    headers:append("content-type", "text/html; charset=utf-8")
    stream:write_headers(headers, false)
    stream:write_chunk(page, true)
  end
end

phub.run(function()
  local name, port = arg[1], arg[2]
  local nodes = { "one@127.0.0.1", "two@127.0.0.1", "three@127.0.0.1" }
  assert(phub.node.start { name = name .. "@127.0.0.1", join = nodes })
  local hub = assert(phub.start_link { hub_id = "lobbies", storage = false })
  local file <close> = assert(io.open(folder .. "lobby.html"))
  local page = file:read "a"
  local server = assert(http_server.listen {
    host = "127.0.0.1", port = port, tls = false,
    onstream = function(_, stream) answer(stream, hub, page) end,
    onerror = function(_, _, where, err) io.stderr:write(where, ": ", tostring(err), "\n") end,
  })
  assert(server:listen())
  print("http://127.0.0.1:" .. port)
  assert(server:loop())
end)
