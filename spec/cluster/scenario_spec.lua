-- What people do with a hub of several nodes, from start to end, judged by what the OS processes themselves run
-- (spec.support.census) and by every node's registry.
-- timeout: 400
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"
local tally = require "spec.support.tally"

-- Before each chunk. `result` waits; ids of what an answer lists.
local HELP = [[
  local census = require "spec.support.census"
  local children = require "spec.support.children"
  local function spec(id, fields)
    local s = { id = id, start = { "spec.support.census", "start", { id } } }
    for k, v in pairs(fields or {}) do s[k] = v end
    return s
  end
  local function specs(prefix, n, fields)
    local list = {}
    for i = 1, n do list[i] = spec(prefix .. i, fields) end
    return list
  end
  local function start(list, options)
    options = options or {}
    options.awaitable = true
    local future, err = hub:start_children(list, options)
    if not future then return nil, err end
    return assert(future:await())
  end
  local function ids(list)
    local out = {}
    for i, entry in ipairs(list) do out[i] = entry.id end
    table.sort(out)
    return out
  end
  local function names(prefix, n)
    local out = {}
    for i = 1, n do out[i] = prefix .. i end
    return out
  end
]]

describe("a hub on three nodes", function()
  local c

  before_each(function()
    c = cluster.start(3)
    tally.hubs(c)
  end)
  after_each(function() c:stop() end)

  local function on(i, chunk, ...) return c[i]:eval_within(40000, HELP .. chunk, ...) end

  -- Exactly these run, each once, and all registries say so.
  local function runs(ids)
    tally.settle(c, ids)
    eventually(function() return tally.registries(c) end, 15000)
  end

  it("starts a thousand from each node at once, and stops them from another", function()
    local answers, ids = {}, {}
    for i = 1, 3 do
      answers[i] = c[i]:send(HELP .. [[
        local r = start(specs(..., 1000))
        return r.status, #r.started, #r.errors ]], "n" .. i .. "-")
      for _, id in ipairs(tally.ids("n" .. i .. "-", 1000)) do ids[#ids + 1] = id end
    end
    for i = 1, 3 do assert.same({ "ok", 1000, 0 }, { answers[i](60000) }) end
    runs(ids)
    for i = 1, 3 do
      local from = i % 3 + 1
      answers[i] = c[i]:send(HELP .. [[
        local r = assert(hub:stop_children(names(..., 1000), { awaitable = true })):await()
        return r.status, #r.stopped, #r.errors ]], "n" .. from .. "-")
    end
    for i = 1, 3 do assert.same({ "ok", 1000, 0 }, { answers[i](60000) }) end
    runs {}
    for i = 1, 3 do assert.same({}, on(i, "return hub:registry_dump()")) end
  end)

  it("starts one id once, whoever asks first and however it is asked", function()
    local answers = {}
    for i = 1, 3 do
      answers[i] = c[i]:send(HELP .. [[
        local r = start(specs("same", 50), { check_existing = false })
        local wrong = 0
        for _, e in ipairs(r.errors) do
          if e.reason ~= "already_started" or e.pid ~= nil and e.pid.node ~= e.node then wrong = wrong + 1 end
        end
        return ids(r.started), #r.errors, wrong ]])
    end
    local started = {}
    for i = 1, 3 do
      local list, errors, wrong = answers[i](40000)
      assert.equal(50, #list + errors)
      assert.equal(0, wrong)
      for _, id in ipairs(list) do
        assert.is_nil(started[id], id .. " was started twice")
        started[id] = true
      end
    end
    runs(tally.ids("same", 50))
    for i = 1, 3 do
      local code, which = on(i, [[
        local _, err = hub:start_children({ spec "same9", spec "fresh", spec "same2" })
        return err.code, err.children ]])
      assert.same({ "already_started", { "same9", "same2" } }, { code, which })
    end
    runs(tally.ids("same", 50))
  end)

  it("rolls all back on every node when one child of many does not start", function()
    local status, rollback, errors, started = on(1, [[
      local list = specs("r", 60)
      list[31] = { id = "bad", start = { "spec.support.children", "refuse", { "not today" } } }
      local r = start(list, { on_failure = "rollback" })
      return r.status, r.rollback, r.errors, #r.started ]])
    assert.same({ "error", true, 1, "bad", "not today" }, { status, rollback, #errors, errors[1].id, errors[1].reason })
    assert.equal(59, started)
    runs {}
    -- and the same ids can be started after it
    assert.equal("ok", on(2, [[ return start(specs("r", 60)).status ]]))
    runs(tally.ids("r", 60))
  end)

  it("keeps what started when another does not, and the failed id is free", function()
    local errors = on(3, [[
      local list = specs("k", 20)
      list[21] = { id = "raises", start = { "spec.support.children", "raise", { "boom" } } }
      list[22] = { id = "nowhere", start = { "no.such.module", "start" } }
      list[23] = { id = "nothing", start = { "spec.support.children", "no_such_function" } }
      list[24] = { id = "number", start = { "spec.support.children", "number" } }
      local r = start(list)
      local out = {}
      for _, e in ipairs(r.errors) do out[e.id] = type(e.reason) == "table" and e.reason[2] or e.reason end
      return out ]])
    assert.same({ raises = "boom", nowhere = "module_not_found", nothing = "function_not_found",
      number = "bad_start_result" }, errors)
    runs(tally.ids("k", 20))
    local ids = tally.ids("k", 20)
    ids[21] = "raises"
    assert.equal("ok", on(1, [[ return start({ spec "raises" }).status ]]))
    runs(ids)
  end)

  it("reads spec, metadata and tags the same on every node, through crashes and moves", function()
    on(1, [[
      for i = 1, 3 do
        local r = start(specs("t" .. i .. "-", 10, { restart = "transient", shutdown = 1234 }),
          { metadata = { tag = "tag" .. i, deep = { 1, { x = true } } } })
        assert(r.status == "ok")
      end ]])
    local READ = [[
      local out = {}
      for i = 1, 3 do
        local tagged = hub:tag_query("tag" .. i)
        for k = 1, 10 do
          local id = "t" .. i .. "-" .. k
          local s, instances, metadata = hub:child_lookup(id, { with_metadata = true })
          local same = s and s.restart == "transient" and s.shutdown == 1234 and s.start[3][1] == id
          if not same then out[#out + 1] = id end
          if metadata.tag ~= "tag" .. i or metadata.deep[2].x ~= true then out[#out + 1] = id .. " metadata" end
          local node, pid = next(instances)
          if not node or next(instances, node) or pid.node ~= node then out[#out + 1] = id .. " instances" end
          if not tagged[id] or tagged[id][node] ~= pid then out[#out + 1] = id .. " tag" end
          if hub:get_pid(id) ~= pid or #hub:get_pids(id) ~= 1 then out[#out + 1] = id .. " pid" end
          local dumped = hub:registry_dump()[id]
          if dumped.instances[node] ~= pid or dumped.metadata.tag ~= metadata.tag then out[#out + 1] = id .. " dump" end
          tagged[id] = nil
        end
        if next(tagged) then out[#out + 1] = "more than its own under tag" .. i end
      end
      return out ]]
    local ids = {}
    for i = 1, 3 do
      for _, id in ipairs(tally.ids("t" .. i .. "-", 10)) do ids[#ids + 1] = id end
    end
    local function all_read()
      for i, node in ipairs(c) do
        if not node.dead then
          eventually(function()
            local wrong = on(i, READ)
            return #wrong == 0, table.concat(wrong, ", ")
          end)
        end
      end
    end
    runs(ids)
    all_read()
    -- a crash: a new pid on the same node, known everywhere
    local node, before = on(2, [[
      local pid = hub:get_pid "t1-1"
      phub.process.kill(pid, "kill")
      return pid.node, tostring(pid) ]])
    for i = 1, 3 do
      eventually(function()
        local now = on(i, [[
          local pid = hub:get_pid "t1-1"
          return pid and { pid.node, tostring(pid) } ]])
        return now and now[2] ~= before and now[1] == node
      end)
    end
    all_read()
    c:add()
    tally.hubs(c)
    runs(ids)
    all_read()
    c[2]:kill()
    runs(ids)
    all_read()
    c[3]:stop()
    runs(ids)
    all_read()
  end)

  it("ends a transient or temporary child for good when it says so, on every node", function()
    on(1, [[
      local list = {}
      for i = 1, 9 do
        list[#list + 1] = { id = "p" .. i, start = { "spec.support.children", "start" } }
        list[#list + 1] = { id = "r" .. i, restart = "transient", start = { "spec.support.children", "start" } }
        list[#list + 1] = { id = "t" .. i, restart = "temporary", start = { "spec.support.children", "start" } }
      end
      assert(start(list).status == "ok") ]])
    on(2, [[
      for i = 1, 9 do
        for _, kind in ipairs { "p", "r", "t" } do
          hub:call(kind .. i, { "exit", i % 3 == 0 and "odd" or i % 3 == 1 and "normal" or "shutdown" })
        end
      end ]])
    for i = 1, 3 do
      eventually(function()
        local alive, odd = on(i, [[
          local n = { p = 0, r = 0, t = 0 }
          for id, instances in pairs(hub:process_list()) do
            if next(instances) then n[id:sub(1, 1)] = n[id:sub(1, 1)] + 1 end
          end
          return n, hub:get_pid "r3" ~= nil ]])
        return alive.p == 9 and alive.r == 3 and alive.t == 0 and odd, ("%d %d %d"):format(alive.p, alive.r, alive.t)
      end)
    end
    -- what has ended is not brought back by a node that dies, and its id is free
    c[2]:kill()
    eventually(function()
      local n = on(1, [[
        local n = 0
        for _, instances in pairs(hub:process_list()) do
          if next(instances) then n = n + 1 end
        end
        return n ]])
      return n == 12, n
    end, 15000)
    assert.equal("ok", on(3, [[
      local list = {}
      for i = 1, 9 do list[i] = { id = "t" .. i, start = { "spec.support.children", "start" } } end
      return start(list).status ]]))
  end)

  it("answers stops of ids that run, never ran, and have ended, in one call", function()
    on(1, [[ assert(start(specs("s", 30)).status == "ok") ]])
    local stopped, errors = on(2, [[
      local list = names("s", 20)
      table.insert(list, 5, "never")
      list[#list + 1] = "s1"
      local r = assert(hub:stop_children(list, { awaitable = true })):await()
      local out = {}
      for _, e in ipairs(r.errors) do out[#out + 1] = e.id .. " " .. e.reason end
      return #r.stopped, out ]])
    assert.equal(20, stopped)
    assert.equal("never not_found", errors[1])
    local again = on(3, [[
      local r = assert(hub:stop_children(names("s", 20), { awaitable = true })):await()
      return { #r.stopped, #r.errors, r.errors[1].reason, select(2, r:format()).code } ]])
    assert.same({ 0, 20, "not_found", "stop_failed" }, again)
    local ids = {}
    for i = 21, 30 do ids[#ids + 1] = "s" .. i end
    runs(ids)
  end)

  it("keeps two hubs with the same child ids apart", function()
    for i = 1, 3 do on(i, [[ other = assert(phub.start_link { hub_id = "other" }) ]]) end
    for i = 1, 3 do
      eventually(function() return #on(i, [[ return other:nodes() ]]) == 2 end)
    end
    assert.same({ "ok", "ok" }, on(1, [[
      local a = assert(hub:start_children(specs("x", 30), { awaitable = true }))
      local list = {}
      for i = 1, 20 do list[i] = { id = "x" .. i, start = { "spec.support.children", "start" } } end
      local b = assert(other:start_children(list, { awaitable = true }))
      local results = assert(phub.future.all { a, b })
      return { results[1].status, results[2].status } ]]))
    for i = 2, 3 do -- the other registries learn of a start after its requester
      eventually(function() return on(i, [[
        for n = 1, 20 do
          if not (hub:get_pid("x" .. n) and other:get_pid("x" .. n)) then return false end
        end
        return true ]]) end)
    end
    assert.equal(20, on(2, [[
      local n = 0
      for i = 1, 20 do
        local a, b = hub:get_pid("x" .. i), other:get_pid("x" .. i)
        if a and b and a ~= b and other:call("x" .. i, "where").pid == b then n = n + 1 end
      end
      return n ]]))
    assert.equal(30, on(3, [[
      return #assert(hub:stop_children(names("x", 30), { awaitable = true })):await().stopped ]]))
    for i = 1, 3 do
      assert.equal(20, on(i, [[
        local n = 0
        for id in pairs(other:process_list()) do n = n + 1 end
        return n ]]))
    end
    runs {}
    on(1, [[ assert(other:stop()) ]])
    assert.is_false(on(1, [[ return phub.is_alive "other" ]]))
    assert.is_true(on(1, [[ return hub:is_alive() ]]))
    eventually(function()
      return on(2, [[
        local n = 0
        for i = 1, 20 do
          local pid = other:get_pid("x" .. i)
          if pid and pid.node ~= ... then n = n + 1 end
        end
        return n ]], c[1].name) == 20
    end, 15000)
  end)

  it("leaves with one hub and comes back, and the children move away and back", function()
    on(1, [[ assert(start(specs("m", 60)).status == "ok") ]])
    local ids = tally.ids("m", 60)
    runs(ids)
    local before = on(1, [[ return census.registry "h" ]])
    on(2, [[ assert(phub.stop(hub)) ]])
    eventually(function() return on(1, [[ return #hub:nodes() ]]) == 1 end)
    tally.settle(c, ids)
    assert.equal("", on(2, [[ return census.list() ]]))
    assert.same({ "not_alive", "not_alive", false }, on(2, [[
      local _, read = hub:get_pid "m1"
      local _, started = phub.start_child("h", spec "z")
      return { read.code, started.code, phub.is_alive "h" } ]]))
    on(2, [[ _G.hub = assert(phub.start_link { hub_id = "h" }) ]])
    tally.hubs(c)
    runs(ids)
    -- consistent hashing: the same nodes, the same places
    eventually(function() return on(1, [[ return census.registry "h" ]]) == before end, 15000)
  end)

  it("outlives the end of a hub's process on one node, and leaves when that is stopped as a server", function()
    on(1, [[ assert(start(specs("e", 60)).status == "ok") ]])
    local ids = tally.ids("e", 60)
    runs(ids)
    on(2, [[
      local pid = hub.pid
      phub.process.kill(pid, "kill")
      while hub.pid == pid do phub.process.sleep(1) end ]])
    runs(ids) -- it begins anew, with its children
    assert.is_true(on(2, [[ return phub.is_alive "h" ]]))
    -- here, and from another node
    assert.is_true(on(2, [[ return phub.gen_server.stop(hub.pid) ]]))
    tally.settle(c, ids)
    on(3, [[ assert(phub.process.register("the hub", hub.pid)) ]])
    assert.is_true(on(1, [[ return phub.gen_server.stop { "the hub", ... } ]], c[3].name))
    tally.settle(c, ids)
    assert.same({}, on(1, "return hub:nodes()"))
  end)

  it("takes a cut and heals: both sides run all, then one of each", function()
    on(1, [[ assert(start(specs("c", 60)).status == "ok") ]])
    local ids = tally.ids("c", 60)
    runs(ids)
    -- the third leaves the others' view, not itself: every link to it is dropped on purpose
    on(3, [[ for _, name in ipairs(phub.node.list()) do assert(phub.node.disconnect(name)) end ]])
    eventually(function() return #c[3]:sees() == 0 and #c[1]:sees() == 1 and #c[2]:sees() == 1 end)
    -- each side all of them
    eventually(function()
      local where = tally.running(c)
      local count = 0
      for _, id in ipairs(ids) do count = count + (where[id] and #where[id] or 0) end
      return count == 120, count
    end, 15000)
    assert.equal("ok", on(3, [[ return start(specs("lone", 10)).status ]]))
    -- one id on both sides: one of the two stays, and a stop ends both
    for _, i in ipairs { 1, 3 } do assert.equal("ok", on(i, [[ return start(specs("both", 20)).status ]])) end
    assert.equal(10, on(1, [[
      return #assert(hub:stop_children(names("c", 10), { awaitable = true })):await().stopped ]]))
    assert.is_true(on(1, [[ return phub.node.connect(...) ]], c[3].name))
    assert.is_true(on(2, [[ return phub.node.connect(...) ]], c[3].name))
    tally.hubs(c)
    local left = {}
    for i = 11, 60 do left[#left + 1] = "c" .. i end
    for i = 1, 10 do left[#left + 1] = "lone" .. i end
    local with_both = table.move(left, 1, #left, 1, {})
    for i = 1, 20 do with_both[#with_both + 1] = "both" .. i end
    runs(with_both)
    assert.equal(20, on(2, [[
      return #assert(hub:stop_children(names("both", 20), { awaitable = true })):await().stopped ]]))
    runs(left)
    c:add()
    tally.hubs(c)
    runs(left)
  end)

  it("keeps what was stopped during a cut stopped, though those who were asked have gone", function()
    c[3]:stop()
    on(1, [[ assert(start(specs("s", 40)).status == "ok") ]])
    runs(tally.ids("s", 40))
    assert.is_true(on(1, [[ return phub.node.disconnect(...) ]], c[2].name))
    eventually(function() return #c[1]:sees() == 0 and #c[2]:sees() == 0 end)
    local stopped = on(1, [[ return #assert(hub:stop_children(names("s", 30), { awaitable = true })):await().stopped ]])
    assert.equal(30, stopped)
    local heir = c:add()
    eventually(function() return #heir:eval "return hub:nodes()" == 1 end)
    eventually(function() return heir:eval [[ return require "spec.support.census".known "h" ]] ~= "" end)
    c[1]:stop()
    assert.is_true(heir:eval([[ return phub.node.connect(...) ]], c[2].address))
    tally.hubs(c)
    local ids = {}
    for i = 31, 40 do ids[#ids + 1] = "s" .. i end
    runs(ids)
  end)

  it("moves what belongs to a new node there, and only that, while it is used", function()
    on(1, [[ assert(start(specs("j", 90)).status == "ok") ]])
    local ids = tally.ids("j", 90)
    runs(ids)
    local READ = [[
      local out = {}
      for id, instances in pairs(hub:process_list()) do
        local node, pid = next(instances)
        out[id] = tostring(pid)
      end
      return out ]]
    local before = on(1, READ)
    local caller = c[2]:send(HELP .. [[
      local wrong = {}
      calls_go_on = true
      while calls_go_on do
        for i = 1, 90 do
          local where, err = hub:call("j" .. i, "where", 15000)
          if not where then wrong[#wrong + 1] = "j" .. i .. " " .. tostring(err) end
        end
        phub.process.sleep(1)
      end
      return wrong ]])
    local new = c:add()
    tally.hubs(c)
    runs(ids)
    local moved = 0
    eventually(function()
      moved = 0
      for id, pid in pairs(on(1, READ)) do
        if pid ~= before[id] then
          if not pid:find(new.name, 1, true) then return nil, id .. " is " .. pid end
          moved = moved + 1
        end
      end
      return moved > 5, moved
    end, 15000)
    assert.is_true(moved < 60, moved .. " moved")
    on(2, [[ calls_go_on = false ]])
    assert.same({}, caller(30000))
    assert.is_false(on(1, [[ return hub:is_locked() ]]))
  end)
end)

describe("a hub that hands state over", function()
  local CHILDREN = 200
  local c

  after_each(function() c:stop() end)

  -- ids of the counters that are not at their own number
  local CHECK = [[
    local wrong, open = {}, ...
    for i = 1, ... do
      phub.process.spawn(function()
        local state, err = hub:call("c" .. i, "get", 20000)
        if not state or state.n ~= i then wrong[#wrong + 1] = ("c%d %s"):format(i, tostring(err or state.n)) end
        phub.process.undisturbed(function() open = open - 1 end)
      end)
    end
    while open > 0 do phub.process.sleep(2) end
    return wrong ]]

  for _, migration in ipairs { "hot_swap", "cold_swap" } do
    it("loses none when half of its nodes leave at once, and others come at once: " .. migration, function()
      c = cluster.start(4, { hub = ([[{ hub_id = "h",
        migration_strategy = phub.strategy.migration.%s { handover = true } }]]):format(migration) })
      tally.hubs(c)
      assert.equal("ok", c[1]:eval([[
        local specs = require "spec.support.counter".specs(...)
        local status = hub:start_children(specs, { awaitable = true }):await().status
        for i = 1, ... do hub:cast("c" .. i, i) end
        return status ]], CHILDREN))
      for i = 3, 4 do
        c[i].dead = true
        c[i].process:signal "term"
      end
      for i = 3, 4 do c[i].process:wait(30000) end
      assert.same({}, c[1]:eval_within(40000, CHECK, CHILDREN))
      for _ = 1, 2 do c:launch() end
      for i = 5, 6 do c[i]:ready() end
      tally.hubs(c)
      for i = 5, 6 do
        eventually(function() return c[i]:eval [[ return next(hub:process_list "local") ~= nil ]] end, 30000)
      end
      assert.same({}, c[2]:eval_within(40000, CHECK, CHILDREN))
    end)
  end
end)
