-- Who is blamed when a node exceeds max_memory. A simulated node counts Lua's heap as its resident memory.
-- skip: valgrind (a simulated node that is killed runs no finalizers, so their memory counts as lost)
-- quick: max_memory
local phub = require "phub"
local testing = require "phub.testing"

local MIB = 1 << 20
local LIMIT = 32 * MIB

-- On the node. A child handles a message by calling the function that `_G.code` has under that name.
local function start_hub()
  local server, serial = {}, 0
  local kilobyte = ("x"):rep(1024)
  _G.code, _G.starts, _G.endings = {}, {}, {}
  function _G.code.page() -- 64 KiB
    serial = serial + 1
    return kilobyte:rep(64) .. serial
  end
  function _G.code.pages(mib)
    local list = {}
    for i = 1, mib * 16 do list[i] = _G.code.page() end
    return list
  end
  function _G.code.keep(state, mib) state.pages = _G.code.pages(mib) end
  function _G.code.get(state) return state.n end
  function _G.code.add(state) state.n = state.n + 1 end
  function server.start(id) return phub.gen_server.start_link(server, id) end
  function server.init(id)
    _G.starts[id] = (_G.starts[id] or 0) + 1
    if _G.code.init then _G.code.init(id) end
    return { id = id, n = 0 }
  end
  function server.handle_call(state, message) return _G.code[message[1]](state, message[2]) or true end
  function server.handle_cast(state, message) server.handle_call(state, message) end
  function server.terminate(state, reason)
    if _G.code.terminate then _G.code.terminate(state) end
    _G.endings[state.id] = reason[2]
  end
  package.loaded.server = server
  assert(phub.start_link { hub_id = "h", storage = false })
end

local function spec(id, durable) return { id = id, start = { "server", "start", { id } }, durable = durable } end

-- Two children, and the callbacks that `declare` adds.
local function start(declare)
  local cluster = testing.cluster { nodes = 1, node = { max_memory = LIMIT }, setup = function()
    start_hub()
    if declare then declare(_G.code) end
  end }
  function cluster.call(id, name, argument)
    return cluster[1]:run(phub.call, "h", id, { name, argument }, 50000)
  end
  function cluster.restarts()
    cluster:sleep(3000)
    return cluster[1]:run(function() return { a = _G.starts.a - 1, b = _G.starts.b - 1 } end)
  end
  function cluster.problem()
    local found = cluster[1]:run(function() return require "phub.inspect.problems".here {} end)
    for _, problem in ipairs(found) do
      if problem.kind == "memory_exceeded" then return problem end
    end
  end
  function cluster.logged(pattern) return select(2, cluster:log():gsub(pattern, "")) end
  for _, id in ipairs { "a", "b" } do assert(cluster.call(spec(id), "get")) end
  return cluster
end

local function fill_globals(cluster, mib) cluster[1]:run(function() _G.ballast = _G.code.pages(mib) end) end

local CRASH = "%(child a of hub h%) crashed: the child holds %d+ MiB, and its node has exceeded the max_memory of 32"

-- Each ends by itself at twice the limit.
local LEAKS = {
  ["its state"] = function(state, page)
    for i = 1, 1024 do state[i] = page() end
  end,
  ["strings from buffers, which Lua 5.5 does not count"] = function(state, page)
    for i = 1, 1024 do state[i] = page():upper() end
  end,
  ["the locals of a callback"] = function(_, page)
    local list = {}
    for _ = 1, 1024 do table.insert(list, page()) end
  end,
  ["a loop that catches errors"] = function(state, page)
    for i = 1, 1024 do pcall(function() state[i] = page() end) end
  end,
  ["a long chain of tables"] = function(state, page)
    for i = 1, 30000 do state.head = { next = state.head, page = i % 30 == 0 and page() } end
  end,
  ["closures"] = function(state, page)
    for _ = 1, 1024 do
      local before, text = state.read, page()
      function state.read() return before, text end
    end
  end,
  ["the keys of a table"] = function(state, page)
    for _ = 1, 1024 do state[page()] = true end
  end,
  ["a coroutine"] = function(_, page)
    coroutine.wrap(function()
      local list = {}
      for _ = 1, 1024 do table.insert(list, page()) end
    end)()
  end,
  ["code that cannot yield"] = function(state, page)
    string.gsub(("."):rep(1024), "().", function(i) pcall(function() state[i] = page() end) end)
  end,
  ["process.undisturbed"] = function(state, page)
    phub.process.undisturbed(function()
      for i = 1, 1024 do state[i] = page() end
    end)
  end,
  ["a state that a weak table refers to"] = function(state, page)
    _G.seen = setmetatable({ [state] = true }, { __mode = "k" })
    for i = 1, 1024 do state[i] = page() end
  end,
}

describe("above max_memory", function()
  for name, leak in pairs(LEAKS) do
    it("a child crashes that leaks in " .. name, function()
      local cluster <close> = start(function(code) function code.leak(state) leak(state, code.page) end end)
      local reply, err = cluster.call("a", "leak")
      assert.same({ nil, "exit" }, { reply, err and err.code })
      assert.same({ a = 1, b = 0 }, cluster.restarts())
      assert.equal(1, cluster.logged(CRASH))
      assert.matches("max_memory", cluster[1]:run(function() return _G.endings.a end))
      assert.is_nil(cluster.problem())
    end)
  end

  it("the largest child crashes, even if it is idle and another one allocates", function()
    local cluster <close> = start()
    cluster.call("a", "keep", 20)
    assert.is_true(cluster.call("b", "keep", 14))
    assert.same({ a = 1, b = 0 }, cluster.restarts())
  end)

  it("a child fails to start if its init leaks", function()
    local cluster <close> = start(function(code)
      function code.init(id) return id == "c" and code.pages(64) end
    end)
    local _, err = cluster.call(spec "c", "get")
    assert.matches("exceeded the max_memory", tostring(err))
  end)

  it("a child that saves keeps what it has saved", function()
    local cluster <close> = start()
    assert(cluster.call(spec("c", true), "add"))
    assert.equal("exit", select(2, cluster.call("c", "keep", 64)).code)
    assert.equal(1, cluster.call("c", "get"))
  end)

  for name, terminate in pairs {
    leaks = function() _G.code.pages(64) end,
    hangs = function() phub.process.sleep(20000) end,
  } do
    it("a child is killed if its terminate " .. name, function()
      local cluster <close> = start(function(code) code.terminate = terminate end)
      cluster.call("a", "keep", 20)
      fill_globals(cluster, 16)
      cluster:sleep(3000)
      assert.same({ a = 1, b = 0 }, cluster.restarts())
      assert.same({}, cluster[1]:run(function() return _G.endings end))
    end)
  end

  it("terminate may wait briefly, although others make garbage", function()
    local cluster <close> = start(function(code)
      function code.terminate() phub.process.sleep(300) end
      function code.waste() for _ = 1, 200 do code.page() end end
    end)
    cluster.call("a", "keep", 20)
    cluster[1]:run(function() _G.ballast = _G.code.page():rep(13 * 16) end)
    cluster.call("b", "waste")
    assert.same({ a = 1, b = 0 }, cluster.restarts())
    assert.is_string(cluster[1]:run(function() return _G.endings.a end))
  end)

  it("a block of over half the limit is refused, and the log names the child", function()
    local cluster <close> = start(function(code)
      function code.double()
        local text = code.page()
        for _ = 1, 11 do text = text .. text end
      end
    end)
    assert.equal("no_memory", select(2, cluster.call("a", "double")).reason)
    assert.equal(1, cluster.logged "%(child a of hub h%) crashed: not enough memory")
  end)

  it("a smaller block is refused if it takes the node past 125 % of the limit, unless garbage does", function()
    local cluster <close> = start(function(code)
      function code.join() return #(_G.half .. _G.half) end
    end)
    cluster[1]:run(function()
      collectgarbage()
      collectgarbage "stop"
      _G.half = _G.code.page():rep(6 * 16)
      _G.code.pages((LIMIT - MIB - math.floor(collectgarbage "count" * 1024)) // MIB)
    end)
    assert.is_number(cluster.call("a", "join"))
    cluster[1]:run(function()
      collectgarbage()
      _G.ballast = _G.code.pages((LIMIT - MIB - math.floor(collectgarbage "count" * 1024)) // MIB)
    end)
    local reply, err = cluster.call("a", "join")
    assert.same({ nil, "no_memory" }, { reply, err and err.reason })
  end)
end)

local INNOCENT = {
  ["refers to a global"] = function(state) state.pages = _G.ballast end,
  ["refers to an upvalue"] = function(state) state.pages = _G.code.upvalue() end,
  ["has a global in a local variable"] = function()
    local pages = _G.ballast
    phub.process.sleep(20000)
    return #pages
  end,
  ["shares its data with another child"] = function(state)
    state.pages = _G.next_pages or _G.code.pages(9)
    _G.next_pages = state.id == "a" and state.pages or nil
  end,
  ["refers to one string many times"] = function(state)
    for i = 1, 1024 do state[i] = state[1] or _G.code.page() end
  end,
  ["holds under a quarter"] = function(state) state.pages = _G.code.pages(7) end,
}

describe("above max_memory, no child crashes that", function()
  for name, callback in pairs(INNOCENT) do
    it(name, function()
      local cluster <close> = start(function(code)
        local pages = code.pages(9)
        function code.upvalue() return pages end
        code.act = callback
      end)
      fill_globals(cluster, 9)
      for _, id in ipairs { "a", "b" } do
        cluster[1]:run(phub.cast, "h", id, { "act" })
        cluster:sleep(100)
      end
      cluster[1]:run(function() _G.more = _G.code.pages(20) end)
      assert.same({ a = 0, b = 0 }, cluster.restarts())
      assert.is_table(cluster.problem())
    end)
  end

  it("has a full mailbox; the node reports that once, and has a problem while it lasts", function()
    local cluster <close> = start(function(code)
      function code.rest() phub.process.sleep(60000) end
      function code.read() end
    end)
    cluster[1]:run(function()
      local pid = phub.get_pid("h", "a")
      phub.gen_server.cast(pid, { "rest" })
      for _ = 1, 700 do phub.gen_server.cast(pid, { "read", _G.code.page() }) end
    end)
    cluster:sleep(30000)
    local problem = cluster.problem()
    assert.same({ "critical", true }, { problem.severity, problem.allows_stop })
    assert.matches("takes %d+ MiB, which exceeds its max_memory of 32 MiB", problem.text)
    assert.equal(1, cluster.logged "largest processes are %S+ %(child a of hub h%) with %d%d MiB and %d%d%d unread")
    cluster:sleep(60000)
    assert.same({ a = 0, b = 0 }, cluster.restarts())
    assert.is_nil(cluster.problem())
  end)
end)

describe("max_memory", function()
  it("is a problem also if the last check has ended just below it, and memory hardly grows", function()
    local cluster <close> = start()
    cluster[1]:run(function()
      collectgarbage()
      _G.ballast = _G.code.pages((LIMIT - MIB - math.floor(collectgarbage "count" * 1024)) // MIB)
      for _ = 1, 64 do _G.code.page() end
      _G.more = _G.code.pages(3)
    end)
    cluster:sleep(15000)
    assert.is_table(cluster.problem())
  end)

  it("has no default on a simulated node", function()
    local cluster <close> = testing.cluster { nodes = 1 }
    assert.equal(0, cluster[1]:run(phub.metrics).max_memory_bytes)
  end)

  it("is in bytes", function()
    for _, wrong in ipairs { 512, "1G", true, LIMIT + 0.5 } do
      assert.equal("max_memory", select(2, phub.node.start { name = "a@b", max_memory = wrong }).key)
    end
  end)
end)
