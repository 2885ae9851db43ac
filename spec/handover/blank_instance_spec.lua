-- A new instance handles nothing from outside before it has the child's state, however long its start function runs.
local phub = require "phub"
local testing = require "phub.testing"

-- `server.seen` lists the messages that an instance has handled without the state.
local function setup(kind)
  local gen_server = phub.gen_server
  local server = { seen = {} }
  function server.start()
    local pid = assert(gen_server.start_link(server, nil, { name = "server" }))
    if server.after_start then server.after_start(pid) end
    return pid
  end
  function server.init()
    if server.in_init then server.in_init() end
    return { messages = {} }
  end
  function server.handle_info(state, message)
    local name = type(message) == "table" and message[1] or message
    table.insert(state.is_real and state.messages or server.seen, name)
    if name == server.ready_after then gen_server.reply(server.waiter, true) end
  end
  server.handle_cast = server.handle_info
  function server.handle_call(state, request, from)
    if request == "await" then
      server.waiter = from
      return gen_server.noreply
    end
    if request == "use" then state.is_real = true end
    if request == "call" then server.handle_info(state, request) end
    return state.messages
  end
  package.loaded.server = server
  local swap = phub.strategy.migration[kind == "hot_swap" and kind or "cold_swap"]
  assert(phub.start_link { hub_id = "h", migration_strategy = swap { handover = kind ~= "durable" } })
end

--- Moves the child to the second node, on which `prepare` has run.
---@return string[] early  what the new instance has handled without the state
---@return string[] later  what it has handled with the state
---@return string log
local function move(kind, prepare)
  local cluster <close> = testing.cluster { nodes = 2, delays = { network = 1 }, setup = function() setup(kind) end }
  cluster[1]:run(function()
    local spec = { id = "c", start = { "server", "start" }, durable = kind == "durable" }
    assert(phub.call("h", spec, "use"))
    assert(phub.migrate_child("h", "c", phub.node.self()))
  end)
  cluster[2]:run(prepare)
  assert(cluster[1]:run(function(name) return phub.migrate_child("h", "c", name, { timeout = 20000 }) end,
    cluster[2].name))
  cluster:sleep(100)
  local early = cluster[2]:run(function() return package.loaded.server.seen end)
  return early, cluster[2]:run(function() return phub.call("h", "c", "list") end), cluster:log()
end

for _, kind in ipairs { "hot_swap", "cold_swap", "durable" } do
  describe("a new instance with " .. kind, function()
    it("keeps timers, publications and outside messages until it has the state, in their order", function()
      local early, later = move(kind, function()
        local server, process = package.loaded.server, phub.process
        local outsider = process.spawn(function()
          process.receive()
          process.sleep(10)
          phub.topic.publish("news", 1)
          process.send("server", "send")
          phub.gen_server.cast("server", "cast")
          phub.gen_server.call("server", "call", 20000)
        end)
        function server.in_init()
          phub.gen_server.timer("first", 0)
          phub.topic.subscribe "news"
          process.send(outsider, "go")
        end
        function server.after_start() process.sleep(6000) end
      end)
      assert.same({}, early)
      assert.same({ "timer", "topic", "send", "cast", "call" }, later)
    end)

    it("reads what its start function, its init and their helpers send", function()
      local early, later, log = move(kind, function()
        local server, process = package.loaded.server, phub.process
        server.ready_after = "helper of a helper"
        function server.in_init()
          local self = process.self()
          phub.gen_server.timer("first", 0)
          process.send(self, "init")
          process.send_after(10, self, "init, later")
          process.spawn(function()
            process.sleep(30)
            process.spawn(process.send, self, "helper of a helper")
          end)
        end
        function server.after_start(pid)
          phub.gen_server.cast(pid, "start")
          process.spawn(function()
            process.sleep(20)
            phub.gen_server.call(pid, "call")
          end)
          assert(phub.gen_server.call(pid, "await"))
        end
      end)
      assert.same({ "init", "start", "init, later", "call", "helper of a helper" }, early)
      assert.same({ "timer" }, later)
      assert.not_matches("a start function", log)
    end)
  end)
end

describe("a start function that waits for the reply of a new instance", function()
  it("gets it within a short timeout if that takes a timer", function()
    local early = move("durable", function()
      local server = package.loaded.server
      server.ready_after = "timer"
      function server.in_init() phub.gen_server.timer("connect", 0) end
      function server.after_start(pid) assert(phub.gen_server.call(pid, "await", 100)) end
    end)
    assert.same({ "timer" }, early)
  end)
end)

describe("a start function that polls its new instance", function()
  local function poll(kind, how)
    return move(kind, function()
      local server, process, call = package.loaded.server, phub.process, phub.gen_server.call
      local function loop(pid)
        repeat
          process.sleep(how == "slowly" and 700 or 10)
          if how == "by calls" then call(pid, "list") end
        until server.seen[1]
      end
      function server.in_init() phub.gen_server.timer("connect", 0) end
      function server.after_start(pid)
        if how == "in a helper" then return phub.future.async(loop, pid):await() end
        loop(pid)
      end
    end)
  end

  for _, kind in ipairs { "hot_swap", "cold_swap", "durable" } do
    for _, how in ipairs { "by calls", "in memory", "slowly", "in a helper" } do
      it(("sees the effect of a timer: %s, %s"):format(how, kind), function()
        local early, _, log = poll(kind, how)
        assert.same({ "timer" }, early)
        assert.matches("handles a timer before it has the child's state", log)
      end)
    end
  end

  it("succeeds at the next attempt if it gives up early", function()
    local cluster <close> = testing.cluster { nodes = 1, setup = function() setup "durable" end }
    assert.same({ "cast" }, cluster[1]:run(function()
      local server = package.loaded.server
      function server.in_init()
        server.seen = {}
        phub.gen_server.timer("connect", 0)
      end
      function server.after_start()
        for _ = 1, 5 do
          phub.process.sleep(10)
          if server.seen[1] then return end
        end
        error "not connected"
      end
      assert(phub.call("h", { id = "c", start = { "server", "start" }, durable = true }, "use"))
      phub.cast("h", "c", "cast")
      assert(phub.call("h", "c", "list"))
      phub.process.kill(phub.get_pid("h", "c"), "kill")
      return phub.call("h", "c", "list")
    end))
  end)
end)

for _, kind in ipairs { "hot_swap", "cold_swap", "durable" } do
  for _, how in ipairs { "sleeps", "awaits a future" } do
    it(("a start function that %s once for a timer succeeds at the next attempt: %s"):format(how, kind), function()
      local cluster <close> = testing.cluster { nodes = 2, setup = function() setup(kind) end }
      cluster[1]:run(function()
        assert(phub.call("h", { id = "c", start = { "server", "start" }, durable = kind == "durable" }, "use"))
        assert(phub.migrate_child("h", "c", phub.node.self()))
        phub.cast("h", "c", "cast")
      end)
      cluster[2]:run(function()
        local server, gen_server = package.loaded.server, phub.gen_server
        function server.in_init()
          server.connected = phub.future.new()
          gen_server.timer("connect", 0)
        end
        function server.handle_info() server.connected:resolve(true) end
        function server.after_start()
          if how == "sleeps" then phub.process.sleep(50) else server.connected:await(1000) end
          assert(server.connected:is_done(), "not connected")
        end
      end)
      local function migrate(name) return (phub.migrate_child("h", "c", name, { timeout = 20000 })) end
      cluster[1]:run(migrate, cluster[2].name)
      assert(cluster[1]:run(migrate, cluster[2].name))
      assert.equal(cluster[2].name, cluster[1]:run(function() return phub.get_pid("h", "c").node end))
      assert.same({ "cast" }, cluster[1]:run(function() return phub.call("h", "c", "list") end))
    end)
  end
end

describe("the init of a second server of the start function", function()
  local function with_init(polls)
    return move("hot_swap", function()
      local server, gen_server = package.loaded.server, phub.gen_server
      local client = {}
      function client.init(pid)
        gen_server.call(pid, "list")
        for _ = 1, polls and 600 or 200 do
          phub.process.sleep(10)
          if polls and gen_server.call(pid, "list") and server.seen[1] then return {} end
        end
        return not polls and {} or nil, "not connected"
      end
      function server.in_init() gen_server.timer("connect", 0) end
      function server.after_start(pid) assert(gen_server.start_link(client, pid)) end
    end)
  end

  it("sees the effect of a timer if it polls the first one", function() assert.same({ "timer" }, (with_init(true))) end)

  it("changes nothing if it retries something else", function() assert.same({}, (with_init(false))) end)
end)

for _, kind in ipairs { "hot_swap", "cold_swap", "durable" } do
  it("a start function that retries a connection lets nothing from outside pass: " .. kind, function()
    local early, later = move(kind, function()
      local server, process = package.loaded.server, phub.process
      local outsider = process.spawn(function()
        process.receive()
        process.sleep(10)
        phub.topic.publish("news", 1)
        process.send("server", "send")
        phub.gen_server.cast("server", "cast")
        phub.gen_server.call("server", "call", 20000)
      end)
      function server.in_init()
        phub.topic.subscribe "news"
        process.send(outsider, "go")
      end
      function server.after_start()
        for _ = 1, 80 do process.sleep(100) end
      end
    end)
    assert.same({}, early)
    assert.same({ "topic", "send", "cast", "call" }, later)
  end)
end

it("a start function that retries a connection for a short time lets no timer pass", function()
  local early = move("durable", function()
    local server = package.loaded.server
    function server.in_init() phub.gen_server.timer("first", 0) end
    function server.after_start()
      for _ = 1, 40 do phub.process.sleep(100) end
    end
  end)
  assert.same({}, early)
end)

it("an init that retries a connection for long lets no timer pass", function()
  local early, later, log = move("durable", function()
    function package.loaded.server.in_init()
      phub.gen_server.timer("first", 0)
      for _ = 1, 80 do phub.process.sleep(100) end
    end
  end)
  assert.same({}, early)
  assert.same({ "timer" }, later)
  assert.not_matches("handles a timer", log)
end)

describe("a start function that waits for an outside message", function()
  local function start_first(kind, prepare)
    local cluster <close> = testing.cluster { nodes = 1, setup = function() setup(kind) end }
    cluster[1]:run(prepare)
    local status, seen = cluster[1]:run(function()
      local spec = { id = "c", start = { "server", "start" }, durable = kind == "durable" }
      local result = phub.start_child("h", spec, { awaitable = true, timeout = 8000 }):await()
      return result.status, package.loaded.server.seen
    end)
    assert.equal("error", status)
    assert.same({}, seen)
    return cluster:log()
  end

  local function ask_service()
    local server, process = package.loaded.server, phub.process
    local service = process.spawn(function() process.send(process.receive(), "settings") end)
    server.ready_after = "settings"
    function server.in_init() process.send(service, process.self()) end
    function server.after_start(pid) assert(phub.gen_server.call(pid, "await", 1000)) end
  end

  for _, kind in ipairs { "hot_swap", "durable" } do
    it("fails at the first start already, and names the message: " .. kind, function()
      assert.matches("has failed while its server .* holds a message from ", start_first(kind, ask_service))
    end)
  end

  it("fails if the process that it calls has to call the server", function()
    assert.matches("has failed while its server .* holds a call from ", start_first("durable", function()
      local server, gen_server = package.loaded.server, phub.gen_server
      local manager = { init = function() return {} end }
      function manager.handle_call(_, pid) return gen_server.call(pid, "call") end
      local pid = assert(gen_server.start(manager))
      function server.after_start(own) assert(gen_server.call(pid, own, 1000)) end
    end))
  end)

  it("names the message while it hangs", function()
    assert.matches("keeps waiting while its server .* holds a cast from ", start_first("durable", function()
      local server, process = package.loaded.server, phub.process
      local service = process.spawn(function() phub.gen_server.cast(process.receive(), "settings") end)
      function server.in_init() process.send(service, process.self()) end
      function server.after_start() phub.future.new():await() end
    end))
  end)
end)

it("a slow start function does not count as polling, whatever the server's helpers do", function()
  local early, later = move("cold_swap", function()
    local server, gen_server, process = package.loaded.server, phub.gen_server, phub.process
    local database = { init = function() return {} end }
    function database.handle_call() return process.sleep(300) or true end
    local database_pid = assert(gen_server.start(database))
    function server.in_init()
      gen_server.timer("first", 0)
      process.spawn(function() for _ = 1, 200 do process.sleep(50) end end)
    end
    function server.after_start(pid)
      process.sleep(2000)
      for _ = 1, 20 do
        assert(gen_server.call(database_pid, "page"))
        assert(gen_server.call(pid, "list"))
      end
      process.sleep(2000)
    end
  end)
  assert.same({}, early)
  assert.same({ "timer" }, later)
end)

it("another server of the start function reads its messages once the function has returned", function()
  local early = move("cold_swap", function()
    local server = package.loaded.server
    local sidecar = {}
    function sidecar.init() return { phub.gen_server.timer("first", 0) } end
    function sidecar.handle_info() table.insert(server.seen, "sidecar") end
    function server.after_start()
      assert(phub.gen_server.start_link(sidecar))
      phub.process.sleep(10)
    end
  end)
  assert.same({ "sidecar" }, early)
end)
