-- extra: needs lists that take several time slices
-- measures: the turns of other processes
-- skip: valgrind (too slow there)
-- Calls about many children are done in pieces, between which other processes run.
-- timeout: 300
local phub = require "phub"
local process = require "phub.process"
local gen_server = require "phub.gen_server"
local SLOWER = require "spec.support.slower"

-- A slice is 1 ms, so that calls of 10 ms take several. Valgrind runs one thread at a time, for up to
-- 200 ms: there nobody counts them.
local MANY, RUNNING = 100000 // SLOWER, 30000 // SLOWER
local SLICES = os.getenv "VALGRIND_LUA" and 0 or 3

local child = { init = function() return {} end }
package.loaded["bulk_child"] = child
function child.start() return gen_server.start_link(child) end

local function spec(i) return { id = "c" .. i, start = { "bulk_child", "start", { i } } } end

local function specs(n)
  local list = {}
  for i = 1, n do list[i] = spec(i) end
  return list
end

local function ids(n)
  local list = {}
  for i = 1, n do list[i] = "c" .. i end
  return list
end

describe("a call about many children", function()
  local hub

  local function test(fn)
    return function()
      phub.run(function()
        assert(phub.node.start { name = ("bulk-%d@127.0.0.1"):format(require "luv".os_getpid()), time_slice = 1 })
        hub = assert(phub.start_link { hub_id = "h" })
        local ok, err = xpcall(fn, function(e) return e end)
        if phub.is_alive(hub) then assert(phub.stop(hub)) end
        assert(phub.node.stop())
        if not ok then error(err, 0) end
      end)
    end
  end

  local function await(future, err)
    assert(future, tostring(err))
    return assert(future:await(math.huge))
  end

  local PATIENT = { awaitable = true, timeout = math.huge, await_timeout = math.huge }
  local function start(list) return await(phub.start_children(hub, list, PATIENT)) end

  -- Calls fn, and check with its results, until another process has had several turns during one call.
  -- One turn proves nothing: it may come between the end of the call and the next line.
  local function gives_way(name, fn, check)
    local turns, most = 0, 0
    local pid = process.spawn(function()
      while true do
        process.sleep(1)
        turns = turns + 1
      end
    end)
    for _ = 1, 100 do
      local before = turns
      local value, err = fn()
      most = math.max(most, turns - before)
      check(value, err)
      if most >= SLICES then break end
    end
    process.kill(pid, "kill")
    assert(most >= SLICES, ("%s: at most %d turns of another process during a call"):format(name, most))
  end

  -- Calls fn in a process of its own, and act(pid) as soon as another process has its turn meanwhile:
  -- what fn returned, or nothing when the process was killed.
  local function amid(fn, act)
    local results, began
    local pid, ref = process.spawn_monitor(function()
      began = true
      results = table.pack(fn())
    end)
    while not began do process.sleep(0) end
    assert(results == nil, "nobody has a turn before the call is over")
    act(pid)
    process.receive(function(m) return m[2] == ref end)
    return table.unpack(results or {}, 1, results and results.n or 0)
  end

  it("lets others run while it reads what to start or stop", test(function()
    local list, names = specs(MANY), ids(MANY)
    list[MANY], names[MANY] = "no spec", false
    gives_way("start_children", function() return phub.start_children(hub, list) end, function(_, err)
      assert.equal("invalid_child_spec", err.code)
      assert.equal(MANY, err.index)
    end)
    gives_way("stop_children", function() return phub.stop_children(hub, names) end, function(_, err)
      assert.equal("children_not_list", err.code)
      assert.equal(MANY, err.index)
    end)
    assert.same({}, phub.process_list(hub))
  end))

  it("lets others run while it makes lists and results", test(function()
    local options = { awaitable = true, timeout = math.huge, await_timeout = math.huge, metadata = { tag = "some" } }
    local future = assert(phub.start_children(hub, specs(RUNNING), options))
    await(future)
    gives_way("await", function() return future:await() end, function(result)
      assert.equal("ok", result.status)
      assert.equal(RUNNING, #result.started)
      assert.equal("c" .. RUNNING, result.started[RUNNING].id)
    end)
    for _, name in ipairs { "process_list", "registry_dump", "process_registry" } do
      gives_way(name, function() return phub[name](hub) end, function(list)
        for i = 1, RUNNING do assert(list["c" .. i], "a child is missing") end
      end)
    end
    gives_way("a list in a coroutine", function()
      return coroutine.wrap(function() return phub.process_list(hub) end)()
    end, function(list)
      for i = 1, RUNNING do assert(next(list["c" .. i]), "no instance") end
    end)
    gives_way("the children of this node", function() return phub.process_list(hub, "local") end, function(list)
      for i = 1, RUNNING do assert(list["c" .. i] == phub.get_pid(hub, "c" .. i), "not its pid") end
    end)
    gives_way("which_children", function() return phub.which_children(hub, "local") end, function(answer)
      assert.equal(RUNNING, #answer.children)
    end)
    gives_way("tag_query", function() return phub.tag_query(hub, "some") end, function(list)
      for i = 1, RUNNING do assert(next(list["c" .. i]), "no instance") end
    end)
    assert.same({}, phub.tag_query(hub, "none"))
    gives_way("metadata_query", function() return phub.metadata_query(hub, "tag") end, function(list)
      for i = 1, RUNNING do assert(list["c" .. i].value == "some", "not its value") end
    end)
    local running = { phub.start_children(hub, specs(RUNNING)) }
    assert.equal("already_started", running[2].code)
    assert.same(ids(RUNNING), running[2].children)
  end))

  it("lists every child that runs all the while, whatever comes and goes", test(function()
    start(specs(RUNNING))
    local changes = 0
    local pid = process.spawn(function()
      while true do
        start { { id = "other", start = { "bulk_child", "start" } } }
        await(phub.stop_child(hub, "other", PATIENT))
        changes = changes + 1
      end
    end)
    for _, name in ipairs { "process_list", "registry_dump" } do
      local before = changes
      gives_way(name, function() return phub[name](hub) end, function(list)
        for i = 1, RUNNING do assert(list["c" .. i], "a child is missing") end
        list.other = nil
        local count = 0
        for _ in pairs(list) do count = count + 1 end
        assert.equal(RUNNING, count)
      end)
      assert(changes > before, "nothing came or went")
    end
    process.kill(pid, "kill")
  end))

  it("rejects a future with all that did not start", test(function()
    local list = specs(2000)
    list[1000].start[2] = "missing"
    local started, err = await(phub.start_children(hub, list, PATIENT)):format()
    assert.is_nil(started)
    assert.same({ 1999, 1, "c1000" }, { #err.started, #err.errors, err.errors[1].id })
    list = specs(3000)
    for i = 1, 2000 do list[i] = { id = "d" .. i, start = list[i].start } end
    list[1000].start[2] = "missing"
    local options = { async_wait = true, timeout = math.huge, await_timeout = math.huge }
    started, err = phub.start_children(hub, list, options):await()
    assert.is_nil(started)
    assert.equal("start_failed", err.code)
    assert.same({ 2999, 1, "d1000" }, { #err.started, #err.errors, err.errors[1].id })
    assert.equal("c3000", err.started[2999].id)
  end))

  it("leaves nothing behind when its process is killed meanwhile", test(function()
    local list = specs(MANY)
    assert.is_nil(amid(function() return phub.start_children(hub, list) end, function(pid)
      process.kill(pid, "kill")
    end))
    collectgarbage()
    assert.same({}, phub.process_list(hub))
    local few = table.move(list, 1, RUNNING, 1, {})
    local future = assert(phub.start_children(hub, few, PATIENT))
    assert.equal(RUNNING, #await(future).started)
    for _, fn in ipairs { function() return future:await() end, function() return hub:registry_dump() end } do
      amid(fn, function(pid) process.kill(pid, "kill") end)
    end
  end))

  it("fails when the hub ends meanwhile", test(function()
    local list = specs(MANY)
    local result, err = amid(function() return phub.start_children("h", list) end, function()
      assert(phub.stop(hub))
      collectgarbage() -- the hub's object is not freed while the call needs it
    end)
    assert.is_nil(result)
    assert.equal("not_alive", err.code)
  end))

  it("starts nothing when another process starts one of the children meanwhile", test(function()
    local list = specs(MANY)
    local result, err = amid(function() return phub.start_children(hub, list) end, function()
      start { spec(7) }
    end)
    assert.is_nil(result)
    assert.equal("already_started", err.code)
    assert.same({ "c7" }, err.children)
    assert.same({ c7 = phub.get_pid(hub, "c7") }, phub.process_list(hub, "local"))
  end))

  it("refuses a list that another process empties meanwhile", test(function()
    local list = specs(MANY)
    local result, err = amid(function() return phub.start_children(hub, list) end, function()
      for i = 1, MANY do list[i] = nil end
    end)
    assert.is_nil(result)
    assert.equal("invalid_child_spec", err.code)
    assert.same({}, phub.process_list(hub))
  end))

  it("names the first id that comes twice, unless a spec further on is wrong", test(function()
    local list = specs(2000)
    list[1500], list[1900] = spec(3), spec(1)
    local _, err = phub.start_children(hub, list)
    assert.same({ "duplicate_child_id", "c3", 1500 }, { err.code, err.id, err.index })
    list[2000].start = nil
    _, err = phub.start_children(hub, list)
    assert.same({ "invalid_child_spec", "c2000", 2000 }, { err.code, err.id, err.index })
  end))

  it("answers for each id in the order asked, and last for those that no child can have", test(function()
    start(specs(1000))
    local asked, expected = ids(2000), {}
    for i = 1001, 2000 do expected[#expected + 1] = "c" .. i end
    table.insert(asked, 500, ("x"):rep(1025))
    expected[#expected + 1] = ("x"):rep(1025)
    local result = await(phub.stop_children(hub, asked, PATIENT))
    local stopped, errors = {}, {}
    for i, entry in ipairs(result.stopped) do stopped[i] = entry.id end
    for i, entry in ipairs(result.errors) do errors[i] = entry.id end
    assert.same(ids(1000), stopped)
    assert.same(expected, errors)
  end))
end)
