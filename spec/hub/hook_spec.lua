-- Hooks on one node: who is called, when, and with what. (Nodes that join and leave: spec/cluster/hook_spec.lua.)
-- quick: hooks
local phub = require "phub"
local process = require "phub.process"
local children = require "spec.support.children"
local inside = require "spec.support.inside"
local os_process = require "spec.support.os_process"

local hook, manager = phub.hook, phub.hook_manager

describe("hooks", function()
  local hub, heard

  after_each(os_process.finish)

  -- A test inside a process, with a hub whose handlers note what they hear.
  local function test(fn, keys)
    return inside(function()
      local hooks = {}
      heard = {}
      for _, key in ipairs(keys or {}) do
        hooks[key] = { { id = "spec", fn = function(data) heard[#heard + 1] = { key, data } end } }
      end
      hub = assert(phub.start_link { hub_id = "h", hooks = hooks })
      local ok, err = xpcall(fn, function(e) return e end)
      if phub.is_alive(hub) then assert(phub.stop(hub)) end
      if not ok then error(err, 0) end
    end)
  end

  local function start(specs, options)
    options = options or {}
    options.awaitable = true
    return assert(assert(phub.start_children(hub, specs, options)):await())
  end

  local function note(key, id, p)
    return { id = id, p = p, fn = function(data) heard[#heard + 1] = { key .. "/" .. id, data } end }
  end

  -- Takes several time slices. It allocates, or no signal would get through under TSan.
  local function compute(ms)
    local begun = process.now()
    repeat local _ = {} until process.now() - begun > ms
  end

  local function refused(code, key, value, err)
    assert.is_nil(value)
    assert.equal(code, err and err.code)
    assert.equal(key, err.key)
    return err
  end

  it("go on when the hub's process was killed", test(function()
    process.kill(hub.pid, "kill")
    while process.alive(hub.pid) do process.yield() end
    start { children.spec "a" }
    assert.equal(1, #heard)
  end, { hook.process_startups }))

  describe("about a child", function()
    it("come with its start", test(function()
      local here, good, bad = phub.node.self(), children.spec "good", children.spec("bad", { refuse = "no" })
      local none = { id = "none", start = { "no.such.module", "start" } }
      start({ good, bad, none }, { metadata = { tag = "t" }, timeout = 9000, on_failure = "continue" })
      local pid, results = assert(phub.get_pid(hub, "good")), {}
      assert.same({ hook.pre_children_start, {
        children = {
          { spec = good, metadata = { tag = "t" }, nodes = { here } },
          { spec = bad, metadata = { tag = "t" }, nodes = { here } },
          { spec = none, metadata = { tag = "t" }, nodes = { here } },
        },
        start_opts = { timeout = 9000, await_timeout = 60000, check_existing = true, on_failure = "continue" },
      } }, table.remove(heard, 1))
      for i = #heard, 1, -1 do -- one list, or two: the children may have started one after the other
        if heard[i][1] == hook.post_children_start then
          for _, result in ipairs(table.remove(heard, i)[2]) do results[result.id] = result end
        end
      end
      assert.same({
        good = { id = "good", result = "ok", pid = pid, nodes = { here } },
        bad = { id = "bad", result = "no", nodes = { here } },
        none = { id = "none", result = "module_not_found", nodes = { here } },
      }, results)
      assert.same({
        { hook.process_startups, { { id = "good", pid = pid } } },
        { hook.registry_pid_inserted, { id = "good", instances = { [here] = pid } } },
      }, heard)
    end, { hook.pre_children_start, hook.post_children_start, hook.process_startups, hook.registry_pid_inserted }))

    it("show the spec of a guided one as it was given", inside(function()
      local spec, seen = children.spec "a", nil
      hub = assert(phub.start_link {
        hub_id = "h", distribution_strategy = phub.strategy.distribution.guided {},
        hooks = { [hook.pre_children_start] = { { id = "x", fn = function(data) seen = data.children[1] end } } },
      })
      start({ spec }, { child_mapping = { a = { phub.node.self() } } })
      phub.stop(hub)
      assert.same({ spec = spec, metadata = {}, nodes = { phub.node.self() } }, seen)
    end))

    it("show all that can be given to it, to the last of 64 levels", test(function()
      local function nested(levels)
        local value = {}
        for _ = 2, levels do value = { value } end
        return value
      end
      local spec = { id = "a", start = { "spec.support.children", "start", nested(62) } }
      start({ spec }, { metadata = { nested(63) } })
      local seen = heard[1][2].children[1]
      assert.same({ spec, { nested(63) } }, { seen.spec, seen.metadata })
    end, { hook.pre_children_start }))

    it("come with its restart and its end", test(function()
      local here = phub.node.self()
      start { children.spec "a" }
      local first = phub.get_pid(hub, "a")
      heard = {}
      phub.cast(hub, "a", "crash")
      local second = inside.soon(function()
        local pid = phub.get_pid(hub, "a")
        return pid ~= first and pid
      end)
      assert(phub.stop_child(hub, "a", { awaitable = true })):await()
      assert.same({
        { hook.registry_pid_removed, { id = "a", nodes = { here } } },
        { hook.child_process_pid_update, { node = here, id = "a", pid = second } },
        { hook.registry_pid_inserted, { id = "a", instances = { [here] = second } } },
        { hook.registry_pid_removed, { id = "a", nodes = { here } } },
      }, heard)
    end, { hook.process_startups, hook.registry_pid_inserted, hook.registry_pid_removed,
      hook.child_process_pid_update }))

    it("are over before its start function runs, though they compute for long", test(function()
      local futures, before = {}, {}
      manager.register_handler(hub, hook.pre_children_start, { id = "x", fn = function(data)
        compute(30)
        for _, child in ipairs(data.children) do before[child.spec.id] = process.whereis(child.spec.id) == nil end
      end })
      for i = 1, 4 do -- with other options, so that each comes alone
        local spec = { id = "c" .. i, start = { "spec.support.children", "named", { "c" .. i } } }
        futures[i] = assert(phub.start_child(hub, spec, { awaitable = true, timeout = 9000 + i }))
      end
      for i = 1, 4 do assert(futures[i]:await()) end
      assert.same({ c1 = true, c2 = true, c3 = true, c4 = true }, before)
      assert.is_truthy(process.whereis "c4")
    end))
  end)

  describe("that alter children", function()
    local function alters(id, fn, p)
      manager.register_handler(hub, hook.child_data_alter, { id = id, fn = fn, p = p })
    end

    it("change their spec and metadata, but not their id", test(function()
      local seen
      alters("spec", function(data)
        seen = data
        data.spec.restart = "transient"
        data.spec.id = "b"
        return data
      end)
      alters("tag", function(data) return { spec = data.spec, metadata = { tag = data.spec.restart } } end, -1)
      start { children.spec "a" }
      local spec, instances, metadata = phub.child_lookup(hub, "a", { with_metadata = true })
      assert.equal("transient", spec.restart)
      assert.equal("a", spec.id)
      assert.is_truthy(next(instances))
      assert.same({ tag = "transient" }, metadata)
      assert.same({ phub.node.self() }, seen.nodes)
      assert.is_nil(phub.get_pid(hub, "b"))
    end))

    it("leave them as they are when they fail or say nothing", test(function()
      alters("raises", function(data)
        data.spec.restart = "temporary"
        error "no"
      end)
      alters("waits", function(data)
        data.metadata.tag = "x"
        process.sleep(1)
        return data
      end)
      alters("mute", function() end)
      alters("odd", function() return 7 end)
      alters("partial", function(data)
        data.spec.restart = "temporary"
        return data.spec
      end)
      start({ children.spec "a" }, { metadata = { tag = "t" } })
      local spec, _, metadata = phub.child_lookup(hub, "a", { with_metadata = true })
      assert.same(children.spec "a", spec)
      assert.same({ tag = "t" }, metadata)
    end))

    it("may return an object that raises for fields that it lacks", test(function()
      alters("strict", function(data) return setmetatable({ spec = data.spec }, { __index = error }) end)
      start({ children.spec "a" }, { metadata = { tag = "t" } })
      assert.same({}, select(3, phub.child_lookup(hub, "a", { with_metadata = true })))
    end))

    it("are held to the rules for specs", test(function()
      alters("wrong", function(data)
        if data.spec.id == "spec" then data.spec.restart = "always" else data.metadata.tag = 1 end
        return data
      end)
      refused("invalid_child_spec", "restart", phub.start_child(hub, children.spec "spec"))
      refused("invalid_option", "metadata.tag", phub.start_child(hub, children.spec "tag"))
    end))

    it("change nothing of the caller's when they fail, even in a spec that is refused", test(function()
      alters("raises", function(data)
        data.spec.start[3] = nil
        error "no"
      end)
      local spec = { id = "a", start = { "spec.support.children", "start", { print } } }
      refused("not_serialisable", "start", phub.start_child(hub, spec))
      assert.same({ print }, spec.start[3])
    end))

    it("leave no metadata behind when they end the process", function()
      local p = os_process.lua [[
        local phub = require "phub"
        local process = phub.process
        local function memory()
          for line in io.lines "/proc/self/status" do
            local kb = line:match "^VmRSS:%s+(%d+)"
            if kb then return kb // 1024 end
          end
        end
        phub.run(function()
          local hub = assert(phub.start_link { hub_id = "h", hooks = {
            [phub.hook.child_data_alter] = { { id = "x", fn = function() process.exit "refused" end } } } })
          local metadata = { text = ("x"):rep(1000000) }
          local spec = { id = "a", start = { "x", "start" } }
          local function start() phub.start_child(hub, spec, { metadata = metadata }) end
          local function grows(n)
            local before = memory()
            for _ = 1, n do
              process.spawn_monitor(start)
              process.receive()
            end
            collectgarbage()
            return memory() - before
          end
          grows(5)
          print(grows(50) < 25)
        end) ]]
      assert.same({ code = 0 }, p:wait(), p.errors)
      assert.equal("true\n", p.out)
    end)

    it("see static children, too", inside(function()
      hub = assert(phub.start_link { hub_id = "h", child_specs = { children.spec "a" }, hooks = {
        [hook.child_data_alter] = { { id = "tag", fn = function(data)
          data.metadata.tag = "static"
          return data
        end } },
      } })
      inside.soon(function() return phub.get_pid(hub, "a") end)
      assert.is_truthy(phub.tag_query(hub, "static").a)
      phub.stop(hub)
    end))
  end)

  it("tell of the end of the hub, whose children run yet", test(function()
    local pid, alive
    start { children.spec "a" }
    manager.register_handler(hub, hook.coordinator_shutdown, { id = "x", fn = function(reason)
      compute(30)
      alive = reason == "shutdown" and process.alive(pid)
    end })
    pid = phub.get_pid(hub, "a")
    phub.stop(hub)
    assert.is_true(alive)
  end))

  it("are known by their names in phub.hook, too", inside(function()
    local function note_all(name)
      return { { id = name, fn = function(data) heard[#heard + 1] = { name, data[1].id } end } }
    end
    heard = {}
    hub = assert(phub.start_link { hub_id = "h", hooks = {
      process_startups = note_all "by name", [hook.process_startups] = note_all "by key",
    } })
    assert.is_true(phub.register_hook_handlers(hub, "process_startups", note_all "later"))
    refused("handler_id_not_unique", nil, phub.register_hook_handlers(hub, hook.process_startups, note_all "by name"))
    assert.is_true(phub.cancel_hook_handlers(hub, "process_startups", { "by key" }))
    assert.equal(2, #manager.registered_handlers(hub, "process_startups"))
    start { children.spec "a" }
    assert.same({ { "by name", "a" }, { "later", "a" } }, heard)
    assert.is_true(manager.dispatch_hooks(hub, { { "process_startups", { { id = "b" } } } }))
    assert.same({ "later", "b" }, heard[4])
    phub.stop(hub)
  end))

  describe("of one's own", function()
    it("call handlers by priority, then in the order in which they came", test(function()
      assert.is_true(manager.register_handlers(hub, "k", { note("k", "a"), note("k", "b", 2), note("k", "c", -1) }))
      assert.is_true(phub.register_hook_handlers(hub, "k", { note("k", "d", 2.5), note("k", "e") }))
      assert.is_true(manager.dispatch_hook(hub, "k", 7))
      assert.same({ { "k/d", 7 }, { "k/b", 7 }, { "k/a", 7 }, { "k/e", 7 }, { "k/c", 7 } }, heard)
      local ids = {}
      for i, h in ipairs(manager.registered_handlers(hub, "k")) do ids[i] = h.id .. h.p end
      assert.same({ "d2.5", "b2", "a0", "e0", "c-1" }, ids)
    end))

    it("put the data where ANY stands", test(function()
      package.loaded["spec.hooked"] = { f = function(...) heard[#heard + 1] = table.pack(...) end }
      finally(function() package.loaded["spec.hooked"] = nil end)
      local function named(id, a) return { id = id, m = "spec.hooked", f = "f", a = a } end
      manager.register_handlers(hub, "k", { named "1", named("2", {}), named("3", { 1, hook.ANY, "x", hook.ANY }) })
      manager.dispatch_hook(hub, "k", "data")
      assert.same({ { n = 1, "data" }, { n = 0 }, { n = 4, 1, "data", "x", "data" } }, heard)
    end))

    it("keep their function when the table that named it is used again", test(function()
      package.loaded["spec.hooked"] = {}
      finally(function() package.loaded["spec.hooked"] = nil end)
      local handler = { m = "spec.hooked" }
      for _, name in ipairs { "a", "b" } do
        package.loaded["spec.hooked"][name] = function() heard[#heard + 1] = name end
        handler.id, handler.f = name, name
        assert.is_true(manager.register_handler(hub, "k", handler))
      end
      manager.dispatch_hook(hub, "k", "data")
      assert.same({ "a", "b" }, heard)
    end))

    it("end with the handler's cancelling", test(function()
      manager.register_handlers(hub, "k", { note("k", "a"), note("k", "b"), note("k", "c") })
      assert.is_true(manager.cancel_handler(hub, "k", "a"))
      assert.is_true(manager.cancel_handler(hub, "k", "a"))
      assert.is_true(phub.cancel_hook_handlers(hub, "k", { "b", "nobody" }))
      assert.is_true(manager.dispatch_hooks(hub, { { "k", 1 }, { "nobody's", 2 }, { "k", 3 } }))
      assert.same({ { "k/c", 1 }, { "k/c", 3 } }, heard)
      assert.is_true(manager.register_handler(hub, "k", note("k", "a")))
    end))

    it("go on when a handler waits, and it does too", test(function()
      manager.register_handlers(hub, "k", { { id = "slow", fn = function(data)
        heard[#heard + 1] = "begins"
        process.sleep(20)
        heard[#heard + 1] = data
      end }, note("k", "b") })
      manager.dispatch_hook(hub, "k", "ends")
      assert.same({ "begins", { "k/b", "ends" } }, heard)
      inside.soon(function() return heard[3] end)
      assert.equal("ends", heard[3])
    end))

    it("return when all handlers have computed what they do, inside one another too", test(function()
      local turns = 0
      local other = process.spawn(function()
        while true do
          turns = turns + 1
          process.yield()
        end
      end)
      local function computes(id, inner)
        return { id = id, fn = function()
          local before = turns
          compute(15)
          if inner then manager.dispatch_hook(hub, inner) end
          heard[#heard + 1] = id .. turns - before
        end }
      end
      manager.register_handlers(hub, "inner", { computes "a", computes "b" })
      manager.register_handlers(hub, "outer", { computes("c", "inner"), computes "d" })
      process.yield()
      manager.dispatch_hook(hub, "outer")
      assert.same({ "a0", "b0", "c0", "d0" }, heard)
      process.kill(other, "kill")
    end))

    it("may dispatch each other to any depth", test(function()
      local most = 0
      manager.register_handler(hub, "k", { id = "again", fn = function(n)
        most = math.max(most, n)
        if n < 1000 then manager.dispatch_hook(hub, "k", n + 1) end
      end })
      manager.dispatch_hook(hub, "k", 1)
      inside.soon(function() return most == 1000 end)
    end))

    it("alter data, one handler after the other", test(function()
      local function appends(id, text, p) return { id = id, p = p, fn = function(data) return data .. text end } end
      manager.register_handlers(hub, "k", { appends("a", "a"), appends("b", "b", 1),
        { id = "mute", fn = function() end } })
      assert.equal("-ba", manager.dispatch_alter_hook(hub, "k", "-"))
      assert.equal("-", manager.dispatch_alter_hook(hub, "nobody's", "-"))
    end))

    it("leave alone the processes that a handler begins", test(function()
      local pid
      manager.register_handler(hub, "k", { id = "a", fn = function() pid = children.start() end })
      manager.dispatch_hook(hub, "k")
      process.sleep(1)
      assert.is_true(process.alive(pid))
      process.kill(pid, "kill")
    end))
  end)

  it("of the registry tell of the name that a late node.start gives", function()
    local p = os_process.lua [[
      local phub, inside = require "phub", require "spec.support.inside"
      local hook, node, at = phub.hook, phub.node, {}
      local hub = assert(phub.start_link { hub_id = "h", hooks = {
        [hook.registry_pid_inserted] = { { id = "x", fn = function(data)
          for name, pid in pairs(data.instances) do at[name] = pid end
        end } },
        [hook.registry_pid_removed] = { { id = "x", fn = function(data)
          for _, name in ipairs(data.nodes) do at[name] = nil end
        end } },
      } })
      phub.run(function()
        phub.start_child(hub, { id = "a", start = { "spec.support.children", "start" } }, { awaitable = true }):await()
        inside.soon(function() return at["nonode@nohost"] end)
        assert(node.start { name = "late" .. require "luv".os_getpid() .. "@127.0.0.1" })
        inside.soon(function() return at[node.self()] end)
        print(at["nonode@nohost"], at[node.self()] == phub.get_pid(hub, "a"))
      end) ]]
    assert.same({ code = 0 }, p:wait(), p.errors)
    assert.equal("nil\ttrue\n", p.out)
  end)

  it("do no harm when their handlers fail", function()
    local p = os_process.lua [[
      local phub = require "phub"
      local hook, manager, process = phub.hook, phub.hook_manager, phub.process
      local hub = assert(phub.start_link { hub_id = "h", hooks = {
        [hook.registry_pid_inserted] = {
          { id = "raises", p = 2, fn = function(data) error("about " .. data.id) end },
          { id = "lost", p = 1, m = "spec.no_such_module", f = "f" },
          { id = "good", fn = function(data) print(data.id) end },
        },
        own = { { id = "waits", fn = function() process.sleep(1) end }, { id = "says", fn = function() return 2 end } },
      } })
      phub.run(function()
        phub.start_child(hub, { id = "a", start = { "spec.support.children", "start" } }, { awaitable = true }):await()
        print(phub.call(hub, "a", "where").node, manager.dispatch_alter_hook(hub, "own", 1))
      end)
      print(manager.dispatch_alter_hook(hub, "own", 1)) ]]
    assert.same({ code = 0 }, p:wait())
    assert.equal("a\nnonode@nohost\t2\n2\n", p.out)
    assert.matches("registry_pid_insert_hook: the handler raises has failed: .-about a", p.errors)
    assert.matches("registry_pid_insert_hook: the handler lost has failed: .-module 'spec.no_such_module' not found",
      p.errors)
    local _, times = p.errors:gsub("own: the handler waits has failed: cannot_wait", "")
    assert.equal(2, times)
  end)

  it("go on after handlers that never end, which unyieldable_timeout ends", function()
    local p = os_process.lua [[
      local phub = require "phub"
      local hook, manager = phub.hook, phub.hook_manager
      local name = "endless" .. require "luv".os_getpid() .. "@127.0.0.1"
      assert(phub.node.start { name = name, unyieldable_timeout = 300 })
      local endless = { id = "endless", p = 1, fn = function() while true do local _ = {} end end }
      local function says(text) return { id = "says", fn = function() print(text) end } end
      phub.run(function()
        local hub = assert(phub.start_link { hub_id = "h", hooks = {
          [hook.pre_children_start] = { endless, says "before" },
          [hook.process_startups] = { { id = "outer", fn = function()
            manager.dispatch_hook("h", "own")
            print "after"
          end } },
          own = { endless, says "inside" },
        } })
        phub.start_child(hub, { id = "a", start = { "spec.support.children", "start" } }, { awaitable = true }):await()
        print(phub.call(hub, "a", "where").node == name)
      end) ]]
    assert.same({ code = 0 }, p:wait(30000))
    assert.equal("before\ninside\nafter\ntrue\n", p.out)
    for _, key in ipairs { "pre_children_start_hook", "own" } do
      assert.matches(key .. ": the handler endless has failed: unyieldable", p.errors)
    end
  end)

  it("hold up nobody when their handlers have waited and compute then", test(function()
    local done, answered = 0, false
    manager.register_handler(hub, hook.registry_pid_inserted, { id = "busy", fn = function()
      process.yield()
      repeat local _ = {} until answered -- see compute
      done = done + 1
    end })
    start { children.spec "a", children.spec "b", children.spec "c" }
    answered = phub.call(hub, "b", "where") ~= nil
    assert.equal(0, done)
    inside.soon(function() return done == 3 end)
  end))

  it("are all kept when the main chunk and a process register some for one key", function()
    local function fn() end
    local own, others, done = 0, 0, false
    hub = assert(phub.start_link { hub_id = "h" })
    process.spawn(function()
      while not done do
        others = others + 1
        assert(manager.register_handler(hub, "k", { id = "p" .. others, fn = fn }))
        process.sleep(0)
      end
    end)
    for _ = 1, 10 do
      local many = {} -- enough to take some milliseconds
      for i = 1, 1000 do
        own = own + 1
        many[i] = { id = "m" .. own, fn = fn }
      end
      assert(manager.register_handlers(hub, "k", many))
    end
    done = true
    assert.is_true(others > 1)
    assert.equal(own + others, #manager.registered_handlers(hub, "k"))
    phub.stop(hub)
  end)

  describe("refuse", function()
    local function fn() end

    it("handlers whose ids are there, and then take none of them", test(function()
      manager.register_handler(hub, "k", note("k", "a"))
      local more = { note("k", "b"), note("k", "a"), note("k", "c"), note("k", "c") }
      local err = refused("handler_id_not_unique", nil, phub.register_hook_handlers(hub, "k", more))
      assert.same({ "a", "c" }, err.ids)
      assert.equal(1, #manager.registered_handlers(hub, "k"))
      assert.is_true(manager.register_handler(hub, "another", note("k", "a")))
    end))

    for _, case in ipairs {
      { "no table", 1, "[1]" }, { "none", {}, "[1].id" }, { "an empty id", { id = "", fn = fn }, "[1].id" },
      { "no function", { id = "a" }, "[1].fn" }, { "a text as function", { id = "a", fn = "f" }, "[1].fn" },
      { "a module without function", { id = "a", m = "m" }, "[1].f" },
      { "both", { id = "a", fn = fn, m = "m", f = "f" }, "[1].m" },
      { "arguments beside a function", { id = "a", fn = fn, a = {} }, "[1].a" },
      { "a text as priority", { id = "a", fn = fn, p = "1" }, "[1].p" },
      { "no number of arguments", { id = "a", m = "m", f = "f", a = { n = "x" } }, "[1].a" },
      { "an unknown field", { id = "a", fn = fn, colour = 1 }, "[1].colour" },
    } do
      it("as a handler " .. case[1], test(function()
        refused("invalid_option", case[3], manager.register_handlers(hub, "k", { case[2] }))
        local config = { hub_id = "w", hooks = { k = { case[2] } } }
        refused("invalid_config", "hooks.k" .. case[3], phub.start_link(config))
      end))
    end

    it("other things in place of lists and names", test(function()
      refused("invalid_option", "[1]", manager.register_handlers(hub, "k", { x = note("k", "a") }))
      local err = refused("invalid_option", "[1]", manager.register_handlers(hub, "k", note("k", "a")))
      assert.matches("a list of handlers expected, got a table with the key", err.message)
      err = refused("invalid_option", "[1]", manager.register_handler(hub, "k", { note("k", "a") }))
      assert.matches("one handler expected, got a list", err.message)
      refused("invalid_option", "[1]", manager.dispatch_hooks(hub, { k = 1 }))
      refused("invalid_option", "[1]", phub.cancel_hook_handlers(hub, "k", { 1 }))
      refused("invalid_option", "[2]", manager.dispatch_hooks(hub, { { "k", 1 }, { 1 } }))
      refused("invalid_config", "hooks", phub.start_link { hub_id = "w", hooks = { {} } })
      refused("invalid_config", "hooks.k", phub.start_link { hub_id = "w", hooks = { k = 1 } })
      refused("handler_id_not_unique", nil,
        phub.start_link { hub_id = "w", hooks = { k = { note("k", "a"), note("k", "a") } } })
    end))
  end)

  describe("know their arguments:", function()
    local calls = {
      register_handler = { "k", {} }, register_handlers = { "k", {} }, registered_handlers = { "k" },
      cancel_handler = { "k", "a" }, dispatch_hook = { "k" }, dispatch_hooks = { {} }, dispatch_alter_hook = { "k", 1 },
    }
    for name, args in pairs(calls) do
      it(name, test(function()
        local function raises(pattern, ...)
          local ok, err = pcall(function(...)
            local value = manager[name](...)
            return value
          end, ...)
          assert.is_false(ok)
          assert.matches(pattern, err)
          assert.matches("^spec/hub/hook_spec.lua:", err)
        end
        refused("not_alive", nil, manager[name]("nobody", table.unpack(args)))
        raises("#1 to '" .. name .. "' %(hub or its id expected, got nil", nil, table.unpack(args))
        raises("#2 to '" .. name .. "' %(%w+ expected, got number", hub, 1)
        if args[2] and args[2] ~= 1 then raises("#3 to '" .. name .. "' %(%w+ expected, got nil", hub, "k") end
      end))
    end

    it("each function of phub.hook_manager", function()
      for name in pairs(manager) do assert.is_truthy(calls[name], name) end
    end)
  end)
end)
