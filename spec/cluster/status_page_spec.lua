-- The status page of one node, in a browser and as the page asks for it, while others join, die and are cut off.
local http = require "socket.http"
local json = require "dkjson"
local browser = require "spec.support.browser"
local children = require "spec.support.children"
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"
local free_ports = require "spec.support.free_ports"

local MS = 60000 -- for what a browser shows: it may get little of the machine
local COUNT = 60
local PHONE = 360 -- pixels
local MARKUP = '<img src=x onerror="document.title=1"><b>&amp;' .. ("W"):rep(40) -- and wider than that

describe("the status page", function()
  local c, port

  -- Its node is the first one; it notices soon that another one stands still.
  local function start(nodes)
    port = free_ports(1)[1]
    local times = "heartbeat_interval = 100, heartbeat_timeout = 1500"
    c = cluster.start(0, { node = ("{ %s }"):format(times) })
    c:add { node = ('{ %s, status = "127.0.0.1:%d" }'):format(times, port) }
    for _ = 2, nodes do c:add() end
    c:settle()
  end

  local function begin(specs)
    c[1]:eval([[ assert(phub.start_children("h", ..., { awaitable = true })):await() ]], specs)
  end

  local function get(path)
    local body, status = http.request(("http://127.0.0.1:%d%s"):format(port, path))
    assert.equal(200, status, body)
    return json.decode(body)
  end

  -- { [id] = node }, as the page has it: each child stands there once.
  local function shown()
    local places = {}
    for _, row in ipairs(get "/children".rows) do
      assert.is_nil(places[row.id], row.id)
      places[row.id] = row.node or row.waiting
    end
    return places
  end

  local function registered(node)
    return node:eval [[
      local places = {}
      for id, entry in pairs(phub.registry_dump "h") do places[id] = next(entry.instances) end
      return places
    ]]
  end

  after_each(function() if c then c:stop() end end)

  it("has what the registry has, also during a join and after a kill", function()
    start(2)
    begin(children.specs(COUNT))
    local joins = c:launch()
    for _ = 1, 20 do
      local n = 0
      for _ in pairs(shown()) do n = n + 1 end
      assert.equal(COUNT, n)
    end
    joins:ready()
    c:settle()
    c[2]:kill()
    c:settle()
    eventually(function()
      local places = shown()
      assert.same(registered(c[3]), places)
      for _, node in pairs(places) do assert.is_truthy(node == c[1].name or node == c[3].name) end
      return true
    end, MS)
    local state = get "/state"
    assert.equal(COUNT, state.hubs[1].children)
    local events = {}
    for i, event in ipairs(state.events) do events[i] = event.event .. " " .. event.node end
    assert.same({ "nodedown " .. c[2].name, "nodeup " .. c[3].name, "nodeup " .. c[2].name }, events)
    local moves = 0
    for _, node in pairs(state.nodes) do
      for _, n in ipairs(node.moves) do moves = moves + n end
    end
    assert.is_true(moves >= COUNT / 4) -- all of the second node, at least
  end)

  it("shows the methods, suspended actors and tasks of all nodes, and the open streams", function()
    start(1)
    for _, node in ipairs { c[1], c:add() } do
      node:eval [[ require "spec.support.observed" phub.actor.start { cluster_size = 2 } ]]
    end
    local gateway = require "spec.support.gateway".at(free_ports(1)[1])
    c[2]:eval([[
      assert(phub.gateway.start { listen = "127.0.0.1:" .. ... })
      local Account = phub.actor "account"
      for i = 1, 8 do assert(Account(i, { timeout = 60000 }):idle()) end
      Account "stuck":hang()
      phub.process.spawn(function()
        while true do
          Account(1):refuse()
          Account(2):fail()
          phub.process.sleep(200)
        end
      end) ]], gateway.port)
    local _ <close> = gateway:watch "actor=account/1"
    local page <close> = setmetatable({ browser = browser.start() }, { __close = function(o) o.browser:stop() end })
    local tab = page.browser:open(("http://127.0.0.1:%d/"):format(port))
    for _, pattern in ipairs { "1 open stream", "account\t1\t8\nshop\t0\t0",
      "account:refuse\t([%d.]*[1-9][%d.]*)\t%1\t0\t\u{2264} ",
      "account:fail\t([%d.]*[1-9][%d.]*)\t0\t%1\t\u{2264} " } do
      eventually(function()
        local text = tab:run "return document.querySelector('#application').innerText"
        return text:find(pattern), text
      end, MS)
    end
  end)

  it("shows a cut, a leave, calls, a child that waits and a child's life, also on a phone; names are text", function()
    start(2)
    begin { children.spec(MARKUP) }
    local page <close> = setmetatable({ browser = browser.start() }, { __close = function(o) o.browser:stop() end })
    local tab = page.browser:open(("http://127.0.0.1:%d/"):format(port))
    local function text(of) return tab:run(("return document.querySelector(%q).innerText"):format(of)) end
    local function shows(of, words)
      eventually(function() return text(of):find(words, 1, true), text(of) end, MS)
    end
    shows("#children", MARKUP)
    shows("#nodes", c[2].name)
    shows("#summary", "2 nodes in view, 1 child")
    assert.is_false(tab:run "return document.querySelectorAll('img, #children b').length > 0")

    c[1]:eval([[ phub.cast("h", ..., "crash") ]], MARKUP)
    tab:run "document.querySelector('#children button').click()"
    shows("#name", MARKUP .. ", of hub h")
    shows("#place", "It runs on ")
    shows("#lines", "crashed on purpose")
    shows("#life", "ended on ")
    for scheme, color in pairs { light = "rgb(0, 0, 0)", dark = "rgb(255, 255, 255)" } do
      tab:on_phone(PHONE, scheme)
      assert.same({ color, PHONE, true }, tab:run [[ const child = document.querySelector("#child")
        return [getComputedStyle(document.body).color, document.documentElement.scrollWidth,
          child.scrollWidth <= child.clientWidth] ]])
    end
    tab:run "document.querySelector('#child button').click()"

    assert.equal("", text "#gone")
    c[2]:pause()
    shows("#gone", c[2].name .. "\nlost at ")
    shows("#summary", c[2].name .. " was lost")
    c[2]:resume()
    shows("#nodes", c[2].name)
    eventually(function() return text "#gone" == "" end, MS)

    shows("#counts", "/min")
    shows("table:not(.numbers) thead", "Child\tHub\tNode")
    c[1]:eval([[
      local id = ...
      caller = phub.process.spawn(function()
        while true do phub.call("h", id, { "sleep", 11 }) end
      end)
    ]], MARKUP)
    local row = c[1].name:gsub("%p", "%%%0") .. "\t[1-9][%d.]*\t[%d.]+\t\u{2264} %d+ ms"
    eventually(function() return text "#calls":find(row), text "#calls" end, MS)
    c[1]:eval [[ phub.process.kill(caller, "kill") ]]

    local left = c[2].name
    c[2]:stop()
    shows("#left", left .. " left at ")
    shows("#summary", "1 node in view")
    eventually(function() return tab:run "return document.querySelector('#summary').className" == "" end, MS)
    assert.is_true(tab:run "return document.querySelector('#away').hidden")

    c[1]:eval [[
      local children = require "spec.support.children"
      package.loaded.flaky = { start = function() return (is_dry and children.refuse or children.start)(is_dry) end }
      phub.start_child("h", { id = "pump", start = { "flaky", "start" } }, { awaitable = true }):await()
      is_dry = "no water"
      phub.cast("h", "pump", "crash")
    ]]
    shows("#summary", "1 child waits (backoff)")
    eventually(function() -- between two tries the child is being started
      tab:run "if (!document.querySelector('#child').open) document.querySelector('#summary a')?.click()"
      return text "#name" == "pump, of hub h"
    end, MS)
    shows("#place", "no water")
    tab:run "document.querySelector('#child button').click()"

    c[1]:eval [[
      phub.stop_child("h", "pump")
      local spec = { id = "cat", start = { "spec.support.counter", "start" }, durable = true, sleep_after = 1000 }
      assert(phub.call("h", spec, "add"))
    ]]
    shows("#summary", ", 1 of them asleep")
    eventually(function() return tab:run "return document.querySelector('#summary').className" == "" end, MS)
    tab:run [[ document.querySelector("#find").value = ""
      const filter = document.querySelector("#waiting")
      filter.value = "asleep"
      filter.onchange() ]]
    shows("#children", "cat\th\tasleep")
    assert.equal("phub on " .. c[1].name, tab:run "return document.title")
    assert.same({}, tab:run [[ return performance.getEntriesByType("resource").map(it => it.name)
      .filter(name => !name.startsWith(location.origin)) ]])
  end)
end)
