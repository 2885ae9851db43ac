-- skip: thread (adds no work for threads)
-- timeout: 400
-- doc/hubs/hub_tutorial.md, step by step: its commands run the server of examples/lobby, and its players, two windows of a
-- browser, see what it shows.
local phub = require "phub"
local browser = require "spec.support.browser"
local eventually = require "spec.support.eventually"
local free_ports = require "spec.support.free_ports"
local inside = require "spec.support.inside"
local logs = require "spec.support.logs"
local os_process = require "spec.support.os_process"
local gen_server, process, topic = phub.gen_server, phub.process, phub.topic

package.path = "examples/lobby/?.lua;" .. package.path

local MS = 60000 -- for what a browser shows: it may get little of the machine

-- The number to guess is always 42, and no round ends by its timer.
local WATCH = [[
local phub = require "phub"
local random, timer = math.random, phub.gen_server.timer
function math.random(...) return ... == 100 and 42 or random(...) end
function phub.gen_server.timer(name) return timer(name, 3600000) end
]]

-- 30 players in 6 lobbies, who speak until one lobby has moved twice. Each hears all that is said, once and in order.
local PLAYERS = [[
local port = ...
local phub = require "phub"
local json = require "dkjson"
local places = 0

local function news_of(client)
  local length = client:receive(2):byte(2)
  return json.decode(client:receive(length < 126 and length or (">I2"):unpack(client:receive(2))))
end

local function play(name, lobby)
  local client <close> = assert(phub.socket.connect("127.0.0.1", port))
  local function say(text) client:send("\x81" .. string.char(128 + #text) .. "\0\0\0\0" .. text) end
  client:send("GET /" .. lobby .. " HTTP/1.1\r\nHost: 127.0.0.1\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
    .. "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n")
  repeat until client:receive() == ""
  say(name)
  local heard, said, place = {}, 0, nil
  while places < 3 do
    said = said + 1
    say("word " .. said)
    repeat
      local news = news_of(client)
      local player, n = (news.text or ""):match "^(%w+): word (%d+)$"
      if player then
        assert(tonumber(n) == (heard[player] or n - 1) + 1, news.text)
        heard[player] = tonumber(n)
        if lobby == "friends" and name == "p1" and news.node ~= place then
          places, place = places + 1, news.node
          print(place)
          io.stdout:flush()
        end
      end
    until heard[name] == said
    phub.process.sleep(20) -- leaves some of the machine to other specs
  end
end

phub.run(function()
  local players = {}
  for i = 1, 30 do
    players[i] = phub.future.new()
    phub.process.spawn(function()
      play("p" .. i, i % 6 == 1 and "friends" or "lobby" .. i % 6)
      players[i]:resolve(true)
    end)
  end
  assert(phub.future.all(players))
end)
]]

local function read(path)
  local file <close> = assert(io.open(path))
  return file:read "a"
end

local tutorial = read "doc/hubs/hub_tutorial.md"

it("the tutorial quotes the code of the example, in its order", function()
  local source = read "examples/lobby/guess.lua" .. "\n" .. read "examples/lobby/lobby.lua"
  local position = 0
  for code in tutorial:gmatch "```lua\n(.-)```" do
    position = assert(select(2, source:find(code, position + 1, true)), code)
  end
  assert.equal(#source, position)
end)

describe("a lobby", function()
  local timer = gen_server.timer
  after_each(function() gen_server.timer = timer end)

  it("ends each round by a timer, and starts no round while nobody is there", inside.hub(function(hub)
    local guess, state = require "guess", nil
    local init = guess.init
    finally(function() guess.init = init end)
    function guess.init(...)
      state = init(...)
      return state
    end
    function gen_server.timer(name) return timer(name, 20) end
    topic.subscribe "tea"
    assert(hub:call({ id = "tea", start = { "guess", "start", { "tea" } } }, "enter"))
    for _ = 1, 2 do
      assert.matches("^Time is up, it was %d+%.", assert(process.receive(10000))[3].text)
    end
    topic.unsubscribe "tea"
    inside.soon(function() return not state.number end)
    topic.subscribe "tea"
    assert(hub:call("tea", "enter"))
    assert.is_number(state.number)
  end))
end)

describe("doc/hubs/hub_tutorial.md", function()
  local dir, env, ports, chromium
  local servers, players, points, home -- by port; pages by name; by name; the node that runs the lobby

  before_each(function()
    dir = select(2, os_process.sh "mktemp -d"):match "%S+"
    local file <close> = assert(io.open(dir .. "/watch.lua", "w"))
    file:write(WATCH)
    env = { LUA_INIT = "@" .. dir .. "/watch.lua", XDG_RUNTIME_DIR = dir } -- other specs have nodes of the same names
    env.PHUB_IN_MEMORY = false
    local free = free_ports(3)
    ports = { ["8001"] = free[1], ["8002"] = free[2], ["8003"] = free[3] }
    servers, players, points, home = {}, {}, {}, nil
  end)
  after_each(function()
    os_process.finish()
    os_process.sh("rm -r " .. dir)
  end)

  local function end_server(port, signal)
    servers[port]:signal(signal)
    servers[port]:wait()
    servers[port] = nil
  end

  local function run(command)
    local script, name, port = command:match "^lua5%.4 (%S+) (%l+) (%d+)"
    if script then
      servers[port] = os_process.script(script,
        { args = { name, tostring(ports[port]) }, env = env, cwd = "examples/lobby" })
      servers[port]:expect "^http"
    elseif command == "kill $!" then
      end_server("8002", "term")
    elseif command == "kill -9 $!" then
      end_server("8002", "kill")
    end
  end

  -- What the command prints.
  local function phub_says(words)
    local args = {}
    for word in words:gmatch "%S+" do args[#args + 1] = word end
    local p = os_process.script("lua/bin/phub", { args = args, env = { XDG_RUNTIME_DIR = dir } })
    p:wait()
    return p.out
  end

  -- Each command prints what the text shows, apart from times and hashes.
  local function look(text)
    local function plain(out)
      out = out:gsub("%d+%-%d+%-%d+T[%d:]+[Z+-][%d:]*", "TIME")
      return (out:gsub('"revision":"%x+"', "HASH"):gsub('"due":%d+', "TIME"))
    end
    for words, expected in text:gmatch "%$ phub ([^\n]+)\n([^$]*)" do
      eventually(function()
        local out = phub_says(words)
        if plain(out) == plain(expected) then return true end
        process.sleep(500)
        return false, out
      end, MS)
    end
  end

  local function enter(port, lobby, name)
    local page = chromium:open("http://127.0.0.1:" .. ports[port])
    page:type("#name", name)
    page:type("#lobby", lobby .. "\n")
    players[name] = { port = port, page = page }
  end

  -- The list of players with which the page begins.
  local function ranking()
    local names = {}
    for name, player in pairs(players) do
      if servers[player.port] then names[#names + 1] = name end
    end
    table.sort(names, function(a, b)
      local of_a, of_b = points[a] or 0, points[b] or 0
      return of_a > of_b or of_a == of_b and a < b
    end)
    for i, name in ipairs(names) do names[i] = ("%s: %d\n"):format(name, points[name] or 0) end
    return table.concat(names)
  end

  local function shows(name, words, first)
    eventually(function()
      local text = players[name].page:text "main"
      return text:find(words, 1, true) and text:find(first or "", 1, true) == 1, text
    end, MS)
  end

  -- Each player types what the text has behind the name, and has read before what stands above.
  local function talk(text)
    local node = text:match "This lobby runs on (%S+)%.\n$"
    if home and node ~= home then
      eventually(function()
        local out = phub_says "why /friends"
        return out:find("runs on " .. node, 1, true) or out:find("asleep on " .. node, 1, true), out
      end, MS)
    end
    home = node
    local above, last = "", nil
    for line in text:gmatch "[^\n]+\n" do
      local name, words = line:match "^(%l+): (.*)$"
      if name then
        if name ~= last then shows(name, above .. "This lobby runs on") end
        players[name].page:type("#text", words)
        last = name
      end
      local winner = line:match "A point for (%l+)"
      if winner then points[winner] = (points[winner] or 0) + 1 end
      above = above .. line
    end
    for name, player in pairs(players) do
      if servers[player.port] then shows(name, text, ranking()) end
    end
  end

  it("has a server that loses nothing while a node comes and goes", function()
    run "lua5.4 lobby.lua one 8001"
    run "lua5.4 lobby.lua three 8003 &"
    run "lua5.4 lobby.lua two 8002 &"
    local crowd = os_process.lua(PLAYERS, { args = { tostring(ports["8001"]) } })
    crowd:expect("^two@", MS)
    end_server("8002", "term")
    crowd:expect("^one@", MS)
    run "lua5.4 lobby.lua two 8002 &"
    assert.same({ code = 0 }, crowd:wait(MS), crowd.errors)
    logs.assert_empty(crowd.errors)
    for _, port in ipairs { "8003", "8002", "8001" } do end_server(port, "term") end
  end)

  it("shows what happens", function()
    chromium = browser.start()
    finally(function() chromium:stop() end)
    for prose, language, text in tutorial:gmatch "(.-)\n```(%l+)\n(.-)```" do
      local port, lobby, name = prose:match "Open <http://127%.0%.0%.1:(%d+)>.-`(%l+)` as `(%l+)`"
      if name then enter(port, lobby, name) end
      if language == "sh" then
        for command in text:gmatch "[^\n]+" do run(command) end
      elseif language == "console" then
        look(text)
      elseif language == "text" then
        talk(text)
      end
    end
    assert.same({ "one@127.0.0.1", { ann = 3, bob = 1 } }, { home, points })

    -- Text stays text.
    enter("8001", "friends", "<b>bo</b>")
    players.ann.page:type("#text", "<i>hello</i> &amp;\n")
    shows("ann", "ann: <i>hello</i> &amp;\n", "ann: 3\n<b>bo</b>: 0\n")
    for _, port in ipairs { "8003", "8001" } do end_server(port, "term") end
  end)
end)
