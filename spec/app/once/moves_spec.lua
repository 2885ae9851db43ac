-- What a move and a leaving node wait for: a step to its end, a call for `shutdown`, and a suspended child not at all.
-- quick: moves of journals
local once = require "spec.support.once"
local core = require "phub.core"
local folders = require "spec.support.folders"
local phub = require "phub"
local gen_server, process = phub.gen_server, phub.process

-- `work` takes steps of these lengths, and then sleeps. The log counts each start of a step.
local function code(callbacks)
  function callbacks.work(state, lengths, rest)
    for i, ms in ipairs(lengths) do
      gen_server.step("request " .. i, function()
        core.log("warn", "pays for request " .. i)
        process.sleep(ms)
      end)
    end
    process.sleep(rest or 0)
    state.n = state.n + 1
    return state.n
  end
  function callbacks.ask(state) state.n = once.call("b", "add", 1, 100000) end
  function callbacks.send() once.cast("b", "add", 1) end
  function callbacks.fail()
    gen_server.step("work", function() end)
    error "a bug"
  end
end

local function payments(c, steps)
  local counts = {}
  for i = 1, steps do counts[i] = c:logged("pays for request " .. i) end
  return counts
end

local function move(c, id, to)
  c[1]:run(function(node) process.spawn(phub.migrate_child, "h", id, node, { timeout = 1000000 }) end, c[to].name)
end

local function node_of(c, id) return c[1]:run(function() return (phub.get_pid("h", id) or {}).node end) end

-- A node needs up to 4 s more after its last child has left, in order to hand its replicas over.
local function assert_stops_after(seconds, node, c)
  local began = c:now()
  c[node]:stop()
  local taken = (c:now() - began) / 1000
  assert(taken >= seconds - 0.2 and taken < seconds + 4.5, ("stopped after %g s"):format(taken))
end

for storage, options in pairs(once.storages) do
  local function start() return once.placed(code, nil, options) end

  describe("with " .. storage, function()
    it("a move waits for a step however long it takes, and loses no message", function()
      local c <close> = start()
      c:cast("a", "work", { 200000 })
      c:cast("a", "note", "before")
      c:sleep(100)
      move(c, "a", 3)
      c:sleep(20000)
      c:cast("a", "note", "meanwhile")
      assert.matches("is being stopped.*has been in the step request 1 for 20", select(2, c:why "a"))
      c:sleep(181000)
      assert.same({ c[3].name, { 1 } }, { node_of(c, "a"), payments(c, 1) })
      assert.same({ id = "a", n = 1, log = { "before", "meanwhile" } }, c:state "a")
    end)

    it("a leaving node waits for a step, and the caller gets its reply", function()
      local c <close> = start()
      c[1]:run(function()
        process.spawn(function() once.node.reply = phub.call("h", "a", { "work", { 40000 } }, 100000) end)
      end)
      c:sleep(100)
      assert_stops_after(40, 2, c)
      assert.same({ 1, { 1 } }, { c[1]:run(function() return once.node.reply end), payments(c, 1) })
    end)

    it("a leaving node leaves further steps to the next node", function()
      local c <close> = start()
      c:cast("a", "work", { 25000, 25000, 25000 })
      c:sleep(100)
      assert_stops_after(25, 2, c)
      c:sleep(60000)
      assert.same({ 1, { 1, 1, 1 } }, { c:state "a".n, payments(c, 3) })
      assert.same({ 0, 0 }, { c:logged "is stopped during", c:logged "error" })
    end)
  end)
end

describe("a leaving node", function()
  local function start() return once.placed(code) end

  it("lets a callback with quick steps finish", function()
    local c <close> = start()
    c:cast("a", "work", { 1000, 1000, 1000 })
    c:sleep(100)
    assert_stops_after(3, 2, c)
    assert.same({ 1, { 1, 1, 1 } }, { c:state "a".n, payments(c, 3) })
  end)

  it("does not wait for the casts of its children to a suspended child", function()
    local c <close> = start()
    c:cast("b", "fail")
    c:sleep(40000)
    c:call("a", "send")
    assert_stops_after(0, 2, c)
  end)

  it("cuts a step at dsup_shutdown_timeout, and logs it", function()
    local c <close> = start()
    c:cast("a", "work", { 70000 })
    c:sleep(100)
    assert_stops_after(59, 2, c)
    c:sleep(80000)
    assert.equal(1, c:logged "child a is stopped during the step request 1, which will run again: dsup_")
    assert.same({ 1, { 2 } }, { c:state "a".n, payments(c, 1) })
  end)

  for _, ms in ipairs { 10, 5090, 20000 } do
    it(("keeps the result of a step of %d ms after which the callback sleeps"):format(ms), function()
      local c <close> = start()
      c:cast("a", "work", { ms }, 30000)
      c:sleep(100)
      assert_stops_after(ms < 5000 and 5 or ms / 1000 + 5, 2, c)
      assert.same({ 1, { 1 } }, { c:state "a".n, payments(c, 1) })
    end)
  end

  it("waits only `shutdown` for a callback in a call", function()
    local c <close> = start()
    c:cast("a", "ask")
    c:sleep(100)
    assert_stops_after(5, 2, c)
    c:sleep(100000)
    assert.same({ 1, 1 }, { c:state "a".n, c:state "b".n })
  end)

  it("waits for the step of a child that traps exits, but not while it is suspended", function()
    local c <close> = once.placed(function(callbacks)
      code(callbacks)
      function callbacks.init() process.trap_exit(true) end
    end, { a = 2, b = 2 })
    c:cast("b", "fail")
    c:sleep(40000)
    c:cast("a", "work", { 20000 })
    move(c, "b", 3)
    c:sleep(500)
    assert.equal(c[3].name, node_of(c, "b"))
    assert_stops_after(19.5, 2, c) -- the rest of the step
    assert.same({ 1, { 1 } }, { c:state "a".n, payments(c, 1) })
  end)
end)

describe("a step that hangs", function()
  local function start()
    local c = once.placed(code)
    c:cast("a", "work", { math.huge })
    c:sleep(100)
    return c
  end

  it("can be abandoned while a move waits for it", function()
    local c <close> = start()
    move(c, "a", 3)
    c:sleep(20000)
    assert(c:abandon "a")
    assert.same({ 0, c[3].name, 0 }, { c:state "a".n, node_of(c, "a"), c:logged "is stopped during" })
  end)

  it("does not hold up a restart on request", function()
    local c <close> = start()
    c[1]:run(phub.restart_child, "h", "a")
    c:sleep(6000)
    assert.same({ { 2 }, 1 }, { payments(c, 1), c:logged "is stopped during the step request 1" })
  end)

  it("is cut when the node leaves while a move waits for it", function()
    local c <close> = start()
    move(c, "a", 3)
    c:sleep(20000)
    assert_stops_after(59, 2, c)
    assert.equal(1, c:logged "is stopped during the step request 1")
  end)
end)

describe("a server that has lost its child before its first message", function()
  it("is killed, and logs no error", function()
    local c <close> = once.placed(code, { a = 2 })
    local reason = c[2]:run(function()
      local server = require "phub.app.once.server"
      assert(process.spawn_monitor(server.dispatch, "save", {}, {}))
      local down = process.receive()
      return down[#down]
    end)
    assert.same({ "killed", 0 }, { reason, c:logged "error" })
  end)
end)

describe("the last node", function()
  after_each(folders.remove)

  local function start()
    local folder = folders.new()
    return once.placed(code, { a = 1 }, { nodes = 1, hub = function(config) config.storage = folder end })
  end

  it("waits for a step, and leaves the next one to its next start", function()
    local c <close> = start()
    c:cast("a", "work", { 40000, 40000 })
    c:sleep(100)
    assert_stops_after(40, 1, c)
    c[1]:start()
    assert.same({ 1, { 1, 1 } }, { c:state "a".n, payments(c, 2) })
  end)

  for _, ms in ipairs { 100, 990, 40000 } do
    it(("does not wait for a child with messages that has been suspended for %d ms"):format(ms), function()
      local c <close> = start()
      c:cast("a", "fail")
      c:cast("a", "add", 1)
      c:sleep(ms)
      assert_stops_after(0, 1, c)
    end)
  end
end)
