-- phub.topic on one node. Between nodes: spec/cluster/topic_spec.lua.
local phub = require "phub"
local util = require "luassert.util"
local process, topic, gen_server = phub.process, phub.topic, phub.gen_server

-- What has come so far, without the pids of presence.
local function received()
  local list = {}
  process.yield()
  for message in function() return (process.receive(0)) end do
    if #message == 4 then table.remove(message, 3) end
    list[#list + 1] = message
  end
  return list
end

-- Messages first to last, before any subscriber has its turn.
local function publish_at_once(first, last)
  process.undisturbed(function()
    for i = first, last do assert(topic.publish("room", i)) end
  end)
end

describe("a topic", function()
  local function inside(fn)
    return function() phub.run(fn) end
  end

  it("works before a node is started, and keeps the order of a publisher", inside(function()
    assert.is_true(topic.subscribe "room")
    for i = 1, 3 do assert.is_true(topic.publish("room", { number = i })) end
    assert.same({ { "topic", "room", { number = 1 } }, { "topic", "room", { number = 2 } },
      { "topic", "room", { number = 3 } } }, received())
    assert.is_true(topic.unsubscribe "room")
    assert.is_true(topic.publish("room", "nobody hears that"))
    assert.same({}, received())
  end))

  it("gives each subscriber a message of its own", inside(function()
    local me = process.self()
    for _ = 1, 2 do
      process.spawn(function()
        topic.subscribe "room"
        process.send(me, "ready")
        local message = process.receive()[3]
        message.seen = (message.seen or 0) + 1
        process.send(me, message.seen)
      end)
      process.receive()
    end
    topic.publish("room", {})
    assert.same({ 1, 1 }, { process.receive(), process.receive() })
  end))

  -- What has been unpacked for one subscriber is kept for the next, of some hundred messages.
  it("gives many subscribers the same values in tables of their own, however far they are behind", inside(function()
    local me, count, sent = process.self(), 1200, {}
    local values = { 7, 0.5, false, "text", ("long"):rep(1000), me, { 1, { "in" } }, { key = "value" } }
    local function listen(behind)
      for i = 1, 3 do topic.subscribe("room" .. i, { limit = count }) end
      process.send(me, "ready")
      if behind then process.receive(function(message) return message == "go" end) end
      local all = {}
      for i = 1, count do
        local message = process.receive()
        all[i] = { table.unpack(message) }
        if type(message[3]) == "table" then
          all[i][3] = util.deepcopy(message[3])
          message[3].seen = true
        end
        message[1], message[2], message[3] = "changed", "changed", "changed"
      end
      process.send(me, all)
    end
    local listeners = {}
    for i = 1, 6 do
      listeners[i] = process.spawn(listen, i > 3)
      process.receive()
    end
    for i = 1, count do
      sent[i] = { "topic", "room" .. i % 3 + 1, i % 9 == 0 and i or values[i % 9] }
      topic.publish(sent[i][2], sent[i][3])
    end
    for i = 1, 6 do
      if i > 3 then process.send(listeners[i], "go") end
      assert.same(sent, process.receive())
    end
  end))

  it("tells who is there, who comes and who goes", inside(function()
    local me = process.self()
    assert.is_true(topic.subscribe("room", { presence = true, info = { name = "ann" } }))
    local bob = process.spawn(function()
      topic.subscribe("room", { info = "bob" })
      process.send(me, { "ready" })
      process.receive()
    end)
    assert.same({ { "topic_joined", "room", "bob" }, { "ready" } }, received())
    assert.same({ [me] = { name = "ann" }, [bob] = "bob" }, topic.subscribers "room")
    process.send(bob, "go")
    assert.same({ { "topic_left", "room", "bob" } }, received())
    assert.same({ [me] = { name = "ann" } }, topic.subscribers "room")
    topic.subscribe "other"
    assert.same({ [me] = true }, topic.subscribers "other")
  end))

  it("reaches handle_info of a server", inside(function()
    local Server = {
      init = function() topic.subscribe "room" return { heard = {} } end,
      handle_info = function(state, message) table.insert(state.heard, message) end,
      handle_call = function(state) return state.heard end,
    }
    local server = assert(gen_server.start(Server))
    topic.publish("room", "hello")
    assert.same({ { "topic", "room", "hello" } }, gen_server.call(server, "heard"))
    gen_server.stop(server)
    assert.same({}, topic.subscribers "room")
  end))

  it("lets servers take turns whose callbacks are slow", inside(function()
    local order = {}
    local Server = {
      init = function(name) topic.subscribe "room" return { name = name } end,
      handle_info = function(state)
        process.undisturbed(function()
          local over = os.clock() + 0.001
          repeat until os.clock() > over
          order[#order + 1] = state.name
        end)
      end,
    }
    local servers = { assert(gen_server.start(Server, "a")), assert(gen_server.start(Server, "b")) }
    publish_at_once(1, 5)
    for _, server in ipairs(servers) do gen_server.stop(server) end
    assert.equal(("ab"):rep(5), table.concat(order))
  end))

  it("tells a subscriber that does not read how many messages it has missed", inside(function()
    assert.is_true(topic.subscribe("room", { limit = 2 }))
    publish_at_once(1, 5)
    assert.same({ { "topic", "room", 1 }, { "topic", "room", 2 }, { "topic_missed", "room", 3 } }, received())
    topic.publish("room", 6)
    assert.same({ { "topic", "room", 6 } }, received())
  end))

  it("misses nothing where subscribers read, however fast others publish", inside(function()
    local count, me = 20000, process.self()
    local function listen(limit)
      topic.subscribe("room", { limit = limit })
      process.send(me, "ready")
      for i = 1, count do
        local message = process.receive()
        if message[1] ~= "topic" or message[3] ~= i then return process.send(me, message) end
      end
      process.send(me, "all")
    end
    for _, limit in ipairs { 10, 1000 } do
      -- A stall of the machine can use up a time slice, and a preempted subscriber counts as slow.
      process.spawn(function() process.undisturbed(listen, limit) end)
      process.receive()
    end
    for i = 1, count do topic.publish("room", i) end
    assert.same({ "all", "all" }, { process.receive(), process.receive() })
  end))

  it("counts on while the news of what was missed is being handled", inside(function()
    local me = process.self()
    local Server = {
      init = function() topic.subscribe("room", { limit = 1 }) return {} end,
      handle_info = function(_, message)
        process.send(me, message[3])
        if message[1] == "topic_missed" then process.sleep(20) end
      end,
    }
    local server = assert(gen_server.start(Server))
    publish_at_once(1, 3)
    assert.same({ 1, 2 }, { process.receive(), process.receive() })
    publish_at_once(4, 6)
    assert.same({ 4, 2 }, { process.receive(), process.receive() })
    gen_server.stop(server)
  end))

  it("is for processes, whatever starts them", inside(function()
    local hub = assert(phub.start_link { hub_id = "topics" })
    package.loaded.topic_starter = { start = function() return nil, { topic.subscribe "room" } end }
    local result = assert(hub:start_child({ id = "a", start = { "topic_starter", "start", {} } },
      { awaitable = true })):await()
    assert.equal("noproc", result.errors[1].reason[2].code)
    assert(phub.stop(hub))
  end))
end)
