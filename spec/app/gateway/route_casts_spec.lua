-- The casts of routes and sockets run once and in order, whatever happens between the gateway and their actors.
local actor = require "phub.actor"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"
local testing = require "phub.testing"
local websocket = require "spec.app.support.websocket"

local HOUR = 3600000
local NAMES = 12

local APP = [[
  local phub = require "phub"
  local Book = phub.actor("book", { state = { lines = {} }, reads = { "read" } })
  function Book:add(line) table.insert(self.lines, line) end
  function Book:set(lines) self.lines = lines end
  function Book:read() return table.concat(self.lines, " ") end
  function Book:text() return self:read() end
  function Book.pause(_, ms) phub.process.sleep(ms) end
  function Book.refuse() return nil, "closed" end
  function Book.fail() error "unlucky" end
  function Book:odd() self:add "odd" return print end
  local names = setmetatable({ Book = Book, phub = phub }, { __index = _G })
  function names.cast(name) return Book(name, { cast = true }) end
  phub.gateway.route("POST /run", function(request)
    return { json = { assert(load(request.body, "=body", "t", names))() } }
  end)
  phub.gateway.socket("/own", { accept = function() return true end,
    message = function(ws, code) ws:send(tostring(assert(load(code, "=message", "t", names))())) end })
]]

local function app_file()
  local file = folders.new() .. "/app.lua"
  folders.write(file, APP)
  return file
end

local function start(options)
  options = options or {}
  options.actors = app_file()
  return testing.cluster(options)
end

local function run(node, code, ...)
  local response = node:request { path = "/run", body = code:format(...) }
  assert.equal(200, response.status, response.body)
  return table.unpack(response.json)
end

local function cast_to_all(node, first, last)
  run(node, "for name = 1, %d do for i = %d, %d do assert(cast(name):add(i)) end end", NAMES, first, last)
end

local function assert_all(node, expected)
  for name = 1, NAMES do
    assert.equal(expected, node:run(function() return actor "book"(name):text() end))
  end
end

describe("a route's casts", function()
  after_each(folders.remove)

  for what, case in pairs {
    ["their actors are cut off"] = { sides = { { 1, 2 }, { 3 } }, ms = 20000 },
    ["their gateway is cut off"] = { sides = { { 1 }, { 2, 3 } }, ms = HOUR // 2 },
  } do
    it("run once and in order if " .. what .. ", and delay no answer", function()
      local cluster <close> = start()
      cast_to_all(cluster[1], 1, 1)
      cluster:sleep(1000)
      cluster:cut(table.unpack(case.sides))
      local began = cluster:now()
      cast_to_all(cluster[1], 2, 4)
      assert.is_true(cluster:now() - began < 100)
      cluster:sleep(case.ms)
      cluster:heal()
      cluster:sleep(30000)
      assert_all(cluster[2], "1 2 3 4")
    end)
  end

  for _, has_old_members in ipairs { false, true } do
    it("keep their order in any crash or cut" .. (has_old_members and ", beside 0.10.0" or ""), function()
      local cluster <close> = start { delays = { network = 3, sync = 3 } }
      if has_old_members then
        cluster[1]:run(function()
          require "phub.internal.release".expects_members_before = function() return true end
        end)
      end
      local expected = {}
      for round = 1, 12 do
        local victim = 2 + round % 2
        cast_to_all(cluster[1], #expected + 1, #expected + 3)
        for _ = 1, 3 do table.insert(expected, #expected + 1) end
        cluster:sleep(round * 2)
        if round % 3 == 0 then cluster:cut({ 1, 5 - victim }, { victim }) else cluster[victim]:kill() end
        cluster:sleep(8000)
        if round % 3 == 0 then cluster:heal() else cluster[victim]:start() end
        cluster:sleep(20000)
      end
      assert_all(cluster[1], table.concat(expected, " "))
    end)
  end

  it("do not pass one that their actor has turned back", function()
    local cluster <close> = start { nodes = 1 }
    cluster[1]:run(function()
      local core = require "phub.core"
      local hub_call = core.hub_call
      function core.hub_call()
        core.hub_call = hub_call
        return nil, core.error("busy", "once")
      end
    end)
    assert.equal("1 2 3", run(cluster[1], "for i = 1, 3 do cast(1):add(i) end return Book(1):text()"))
  end)

  it("precede the calls of later requests, also when there are many", function()
    local cluster <close> = start { delays = { network = 3, sync = 3 } }
    run(cluster[1], "for i = 1, 1000 do assert(cast(1):add 'x') end")
    assert.equal(1999, run(cluster[1], "return #Book(1):text()"))
  end)

  it("keep a later call waiting, but neither a reader nor a call to another actor", function()
    local cluster <close> = start { nodes = 1 }
    local other, read, code = run(cluster[1], [[
      Book(1):add "a"
      cast(1):pause(60000)
      return Book(2):text(), Book(1):read(), select(2, Book(1, { timeout = 1000 }):add "b").code
    ]])
    assert.same({ "", "a", "busy" }, { other, read, code })
    cluster:sleep(61000)
    assert.equal("a", run(cluster[1], "return Book(1):text()"))
  end)

  it("remain casts for their actor, and are not repeated after its refusal or error", function()
    local cluster <close> = start { nodes = 1 }
    assert.equal("odd a", run(cluster[1], [[
      cast(1):odd()
      cast(1):refuse()
      cast(1):fail()
      cast(1):add "a"
      return Book(1):text()
    ]]))
    cluster:sleep(HOUR)
    for _, text in ipairs { "has refused refuse%(%): closed", "has failed in fail" } do
      assert.equal(1, select(2, cluster:log():gsub(text, "")), text)
    end
  end)

  it("have their arguments as they were, and refuse what cannot be sent", function()
    local cluster <close> = start { nodes = 1 }
    assert.equal("not_serialisable", run(cluster[1], "return select(2, cast(1):add(print)).code"))
    assert.equal("a", run(cluster[1], "local list = { 'a' } cast(1):set(list) list[1] = 'b' return Book(1):text()"))
  end)

  it("return busy beyond half of the budget, which leaves room for requests and comes back", function()
    local cluster <close> = start { nodes = 1 }
    local FILL = [[
      cast(1):pause(60000)
      for i = 1, 100 do
        local _, err = cast(1):pause(0, ("x"):rep(1 << 20))
        if err then return i - 1, err.code end
      end
    ]]
    assert.same({ 12, "busy" }, { run(cluster[1], FILL) })
    assert.equal("", run(cluster[1], "return Book(2):text()"))
    assert.matches("a cast of book.pause is refused", cluster:log())
    cluster:sleep(70000)
    assert.same({ 12, "busy" }, { run(cluster[1], FILL) })
  end)

  it("are given up after an hour only if they may have arrived, which is logged", function()
    local cluster <close> = start()
    cast_to_all(cluster[1], 1, 1)
    cluster:sleep(1000)
    cluster:cut({ 1 }, { 2, 3 })
    run(cluster[1], "for name = 1, %d do cast(name):pause(0) end", NAMES)
    cluster:sleep(60000)
    cast_to_all(cluster[1], 2, 3)
    cluster:sleep(HOUR + 60000)
    assert.matches("a cast of book.pause is given up, and may be lost", cluster:log())
    cluster:heal()
    cluster:sleep(30000)
    assert_all(cluster[2], "1 2 3")
  end)

  it("delay a stop until they have run", function()
    local cluster <close> = start()
    cast_to_all(cluster[1], 1, 1)
    cluster:sleep(1000)
    cluster:cut({ 1, 2 }, { 3 })
    cast_to_all(cluster[1], 2, 3)
    cluster[1]:stop()
    cluster[1]:start()
    cluster:heal()
    cluster:sleep(30000)
    assert_all(cluster[2], "1 2 3")
  end)
end)

describe("on a real node", function()
  after_each(gateway.finish)

  local function serve(options)
    local node = gateway.run { app = app_file(), secret = gateway.SECRET, gateway = options }
    eventually(function() return node:post("/run", "assert(Book(1):text())") == 200 end, gateway.MS)
    return node
  end

  it("a socket's casts keep their order across its messages", function()
    local client = assert(websocket.connect(serve(), nil, "/own"))
    client:send [[
      local core = require "phub.core"
      local hub_call = core.hub_call
      function core.hub_call(...)
        core.hub_call = hub_call
        while not _G.is_open do core.sleep(5) end
        return hub_call(...)
      end
      return cast(1):add "a"
    ]]
    assert.equal("true", client:receive())
    assert.equal("true", client:send "return cast(1):add 'b'":receive())
    assert.equal("a b", client:send "_G.is_open = true return Book(1, { timeout = 60000 }):text()":receive())
  end)

  it("a stop logs the casts for which it has waited in vain", function()
    local node = serve "timeout = 1000"
    eventually(function() return node:post("/run", "cast(1):pause(3600000)") == 200 end, gateway.MS)
    node.process:signal "term"
    eventually(function() return node.process.errors:find "casts are unfinished at the stop" end, gateway.MS)
  end)
end)
