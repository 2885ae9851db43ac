-- `phub inspect`, `phub ps --processes`, process.list and gen_server.get_state, in simulated clusters.
local phub = require "phub"
local phub_command = require "spec.support.simulated_command"

local fixture = assert(loadfile("spec/inspect/processes_fixture.lua", "t", _ENV))()
local ROOM = fixture.ROOM
local rooms = fixture.rooms
local open = fixture.open
local says = fixture.says
local decoded = fixture.decoded
local has = fixture.has
local it_follows_casts = fixture.it_follows_casts

local function cast(node, id, ...) node:run(function(...) assert(phub.cast("rooms", id, { ... })) end, ...) end

-- Runs a function in the child, with its state.
local function inside(cluster, id, fn)
  for _, node in ipairs(cluster) do node:run(function() require(ROOM).given = fn end) end
  cluster[1]:run(function() assert(select(2, phub.call("rooms", id, { "run", "given" })) == nil) end)
end

describe("phub inspect", function()
  it("shows both sides of a deadlock from every node, with stacks and unread calls", function()
    local cluster <close> = rooms(3)
    open(cluster[1], "left")
    open(cluster[1], "right")
    cast(cluster[1], "left", "ask", "right")
    cast(cluster[1], "right", "ask", "left")
    cluster:sleep(5000)
    for _, node in ipairs(cluster) do
      has(says(node, "inspect", "left"), "gen_server spec.support.inspected; child left of hub rooms",
        "is in handle_cast",
        "waits for the reply of child right of hub rooms on %S+ %([5-7]%.%d s so far, 9 min left%)",
        "inspected.lua:%d+ in spec.support.inspected.handle_cast", "state = { count = 0 }",
        '1%. call from <%S+>.*: { "add", 1 }')
    end
  end)

  it("shows a plain process by its name and its pid, with its waiting coroutines", function()
    local cluster <close> = rooms()
    local pid = cluster[2]:run(function()
      local function idle() phub.process.receive(function() return false end) end
      local spawned = phub.process.spawn(function()
        coroutine.wrap(function() phub.process.sleep(9000) end)()
        idle()
      end)
      phub.process.register("idler", spawned)
      phub.process.send(spawned, "hello")
      return tostring(spawned)
    end)
    cluster:sleep(2000)
    for _, target in ipairs { "idler", pid, pid:sub(2, -2) } do
      has(says(cluster[1], "inspect", target), "process; registered as idler",
        "waits for a message %([2-4]%.%d s so far%)",
        "in idle", '1%. message from a process of %S+: "hello"', "coroutines %(1%):\n  sleeps")
    end
  end)

  it("finds a hub by the name under which phub ps lists it", function()
    local cluster <close> = rooms()
    local found = decoded(cluster[1], "inspect", "rooms")
    assert.same({ 2, "hub", "hub" }, { #found, found[1].kind, found[2].kind })
  end)

  it("shows timers, links, monitors and subscriptions", function()
    local cluster <close> = rooms(1)
    open(cluster[1], "hall")
    inside(cluster, "hall", function()
      local process = phub.process
      process.register("friend", process.spawn_link(process.receive))
      process.register("watched", (process.spawn_monitor(process.receive)))
      process.register("watcher", process.spawn(function(pid)
        process.monitor(pid)
        process.receive()
      end, process.self()))
      phub.gen_server.timer("sweep", 60000, { every = true })
      process.send_after(30000, process.self(), { "later" })
      phub.topic.subscribe "news"
      phub.gen_server.timer(("x"):rep(250), 90000)
    end)
    has(says(cluster[1], "inspect", "hall"), "\n  " .. ("x"):rep(200) .. "... %(250 bytes%) in ")
    local code, text = phub_command(cluster[1], { "inspect", "hall", "--path", "messages", "--skip", "10001" })
    assert.equal(1, code)
    has(text, "at most 10000 messages")
    has(says(cluster[1], "inspect", "hall"), 'sends { "later" } in %d+%.%d s\n  sweep in %d+%.%d s, then every 60.0 s',
      "links %(2%):.*%(friend%)", "monitors %(1%):\n  %S+ %(watched%)", "monitored by %(1%):\n  %S+ %(watcher%)",
      "subscriptions %(1%):\n  news")
  end)

  it("shows a supervisor's tree with the restarts of each child", function()
    local cluster <close> = rooms(1)
    cluster[1]:run(function()
      local function child(id) return { id = id, start = { ROOM, "start" } } end
      package.loaded.branch = {
        start = function()
          local pid = assert(phub.supervisor.start_link { children = { child "leaf" } })
          return phub.process.register("branch", pid) and pid
        end,
      }
      local inner = { id = "inner", type = "supervisor", start = { "branch", "start" } }
      local top = assert(phub.supervisor.start_link { children = { child "first", inner } })
      phub.process.register("top", top)
      phub.process.unlink(top)
      for _ = 1, 2 do
        phub.process.kill(phub.supervisor.which_children(phub.process.whereis "branch")[1].pid, "kill")
        phub.process.sleep(10)
      end
    end)
    has(says(cluster[1], "inspect", "top"), "children %(2%):\n  first  %S+  gen_server, permanent, 0 restarts\n" ..
      "  inner  %S+  supervisor, permanent, 0 restarts\n    leaf  %S+  gen_server, permanent, 2 restarts")
    local rest = decoded(cluster[1], "inspect", "top", "--path", "children", "--skip", "1")[1].children
    assert.equal("inner", rest.items[1].id)
  end)

  it("finds a child that hangs in init or in terminate", function()
    local cluster <close> = rooms()
    open(cluster[1], "late", {}, "hang")
    open(cluster[1], "slow", { shutdown = 600000 }, "linger")
    cluster[1]:run(function() phub.stop_child("rooms", "slow") end)
    cluster:sleep(500)
    has(says(cluster[2], "inspect", "late"), "is being started", "is in init\nsleeps")
    has(says(cluster[2], "inspect", "slow"), "is in terminate\nsleeps")
  end)

  it("shows the saved state of a sleeper, which sleeps on", function()
    local cluster <close> = rooms()
    open(cluster[1], "nap", { durable = true, sleep_after = 1000 })
    cast(cluster[1], "nap", "add", 7)
    cluster:sleep(5000)
    has(says(cluster[1], "inspect", "nap"), "is asleep", "saved state = { count = 7 }")
    has(says(cluster[2], "inspect", "nap", "--path", "count"), "state.count = 7")
    local home = says(cluster[1], "why", "nap"):match "is asleep on (%S+)"
    for _, node in ipairs(cluster) do
      local code, text = phub_command(cluster[1], { "inspect", "nap", "--node", node.name })
      assert.equal(node.name == home and 0 or 1, code, text)
      has(text, node.name == home and "saved state = { count = 7 }" or "no child")
    end
  end)

  it("runs no metamethod, keeps text as text, and cuts what is large, deep or cyclic", function()
    local cluster <close> = rooms(1)
    open(cluster[1], "odd")
    inside(cluster, "odd", function(state)
      local function trap() _G.is_touched = true end
      local traps = { __index = trap, __len = trap, __pairs = trap, __tostring = trap, __eq = trap, __lt = trap,
        __call = trap, __concat = trap, __metatable = "locked" }
      state.guarded = setmetatable({ [setmetatable({}, traps)] = 1, [setmetatable({}, traps)] = 2 }, traps)
      state.self, state.fn, state["\27[2J"] = state, trap, "\27]0;x\a\u{202E}"
      state.text, state.list, state.deep = ("x"):rep(50000) .. "end", {}, {}
      for i = 1, 5000 do state.list[i] = i end
      local deep = state.deep
      for _ = 1, 100 do
        deep.next = {}
        deep = deep.next
      end
      setmetatable(state, traps)
    end)
    local text = says(cluster[1], "inspect", "odd")
    has(text, "self = <same as state>", "fn = <function ", "%.%.%. 4970 more", '"x+"%.%.%. %(50003 bytes%)',
      "next = { %.%.%. }",
      "add %-%-path state.list %-%-skip 30")
    assert.is_nil((text .. says(cluster[1], "inspect", "odd", "--json")):find "[\27\a\xE2]")
    has(says(cluster[1], "inspect", "odd", "--path", "state.list", "--skip", "4998"),
      "4998 before, %[4999%] = 4999, %[5000%] = 5000 }")
    has(says(cluster[1], "inspect", "odd", "--path", "state.list", "--skip", "9000"), "{ %.%.%. 5000 before }")
    has(says(cluster[1], "inspect", "odd", "--path", "text", "--skip", "50000"), '%.%.%."end" %(50003 bytes%)')
    assert.is_nil(cluster[1]:run(function() return _G.is_touched end))
  end)

  it("sorts the keys of a table that also has very long ones", function()
    local cluster <close> = rooms(1)
    open(cluster[1], "hall")
    inside(cluster, "hall", function(state)
      state.count = nil
      for i = 99, 10, -1 do state[i .. ("x"):rep(i % 2 * (300 + i))] = true end
    end)
    local expected = {}
    for i = 10, 98, 2 do table.insert(expected, ('["%d"] = true,'):format(i)) end
    assert.matches("state = {\n  " .. table.concat(expected, "\n  "), says(cluster[1], "inspect", "hall"), 1, true)
  end)

  it("does not count a timer that was cancelled after it was due", function()
    local cluster <close> = rooms(1)
    open(cluster[1], "hall")
    cluster[1]:run(function()
      require(ROOM).given = function()
        phub.gen_server.timer("kept", 1)
        phub.gen_server.timer("cancelled", 1)
        phub.process.sleep(100)
        phub.gen_server.cancel_timer "cancelled"
        phub.process.sleep(3600000)
      end
    end)
    cast(cluster[1], "hall", "run", "given")
    cluster:sleep(1000)
    has(says(cluster[1], "inspect", "hall"), 'unread messages %(1%):\n[^\n]*"kept"')
  end)

  it("shows a path of those matches that have it, whether they run or sleep", function()
    local hubs = { "rooms", "halls" }
    for _, has_key in ipairs(hubs) do
      local cluster <close> = rooms(1)
      cluster[1]:run(function()
        assert(phub.start_link { hub_id = "halls" })
        for _, hub in ipairs(hubs) do
          local spec = { id = "a", start = { ROOM, "start" }, durable = true, sleep_after = 5000 }
          assert(phub.call(hub, spec, { "set", { key = hub == has_key and 7 or nil } }))
        end
      end)
      for _ = 1, 2 do
        has(says(cluster[1], "inspect", "a", "--path", "key"), "state.key = 7")
        local code, text = phub_command(cluster[1], { "inspect", "a", "--path", "other" })
        has(code .. " " .. text, '^1 .*state has no key "other"')
        cluster:sleep(10000)
      end
      cluster[1]:run(function() assert(phub.call("rooms", "a", { "add", 1 })) end)
      has(says(cluster[1], "inspect", "a", "--path", "key"), "state.key = 7")
    end
  end)

  it("explains wrong targets and paths", function()
    local cluster <close> = rooms(1)
    open(cluster[1], "hall")
    local function refusal(...) return table.concat({ phub_command(cluster[1], { "inspect", ... }) }, " ") end
    has(refusal "nobody", "^1 .*no child, registered name or living pid nobody")
    has(refusal("hall", "--hub", "roms"), "^1 .*no child hall of a hub roms")
    has(refusal "<gone@host.5>", "^3 .*gone@host is not in view")
    has(refusal("hall", "--path", "state.count.x"), "^1 .*state.count is a number")
    has(refusal("hall", "--path", "state.x"), '^1 .*state has no key "x"')
    has(refusal("hall", "--path", "messages[1]"), "^1 .*fewer than 1")
    has(refusal("hall", "--path", 'state["x'), "^2 .*a path such as")
    has(refusal("hall", "--depth", "0"), "^2 .*1 to 20")
  end)
end)

describe("phub ps", function()
  it("ranks by all pairs of a map, and marks a figure that is only a lower bound", function()
    local cluster <close> = rooms(1)
    cluster[1]:run(function()
      local map, chain = {}, nil
      for i = 1, 100000 do map["k" .. i] = { n = i } end
      for _ = 1, 30000 do chain = { chain } end
      for name, held in pairs { map = map, text = ("x"):rep(8 << 20), chain = chain } do
        phub.process.register(name, phub.process.spawn(function()
          local kept = held
          phub.process.sleep(kept and math.huge)
        end))
      end
    end)
    has(says(cluster[1], "ps", "--processes", "--large"),
      "\n%d[^\n]* map [^\n]*\n%d[^\n]* text [^\n]*\n>[^\n]* chain ")
  end)

  it("lists the processes of all nodes, and ranks them by their queues and their memory", function()
    local cluster <close> = rooms()
    open(cluster[1], "jammed")
    cast(cluster[1], "jammed", "hang")
    for _ = 1, 3 do cast(cluster[1], "jammed", "add", 1) end
    cluster[2]:run(function()
      local pid = phub.process.spawn(function()
        local ballast = ("x"):rep(500000)
        phub.process.sleep(#ballast)
      end)
      phub.process.register("hoarder", pid)
      for i = 1, 5 do phub.process.send(pid, i) end
    end)
    has(says(cluster[1], "ps", "--processes"), "\n5 +<%S+> +process +hoarder +sleeping +%S*processes_spec.lua:%d+",
      "\n3 +<%S+> +gen_server +jammed %(hub rooms%) +sleeping", "main", "hub")
    local function names(...)
      local list = {}
      for i, row in ipairs(decoded(cluster[1], "ps", ...)) do list[i] = row.name or row.id end
      return list
    end
    assert.same({ "hoarder", "jammed" }, names("--processes", "--queued"))
    assert.same({ "jammed" }, names "--queued")
    assert.same({ "jammed" }, names("--processes", "--hub", "rooms"))
    assert.equal("hoarder", names("--processes", "--large")[1])
    for _, row in ipairs(decoded(cluster[1], "ps", "--processes", "--node", cluster[2].name)) do
      assert.equal(cluster[2].name, row.node)
    end
    assert.equal(2, (phub_command(cluster[1], { "ps", "--processes", "--busy", "--queued" })))
    assert.equal(1, (phub_command(cluster[1], { "ps", "--processes", "--hub", "none" })))
  end)
end)

describe("process.list", function()
  it("has each living process once", function()
    local function count(pid)
      local n = 0
      for _, listed in ipairs(phub.process.list()) do n = n + (listed == pid and 1 or 0) end
      return n
    end
    local pid = phub.process.spawn(phub.process.receive)
    assert.same({ 1, 1 }, { count(pid), count(phub.process.self()) })
    phub.process.kill(pid, "kill")
    assert.equal(0, count(pid))
  end)
end)

describe("gen_server.get_state", function()
  it("returns a copy after the earlier messages, without a callback", function()
    local pid = assert(phub.gen_server.start {
      init = function() return { seen = {} } end,
      handle_cast = function(state, message)
        phub.process.sleep(1)
        table.insert(state.seen, message)
      end,
    })
    phub.gen_server.cast(pid, "a")
    phub.gen_server.cast(pid, "b")
    phub.gen_server.get_state(pid).seen[1] = "changed"
    assert.same({ seen = { "a", "b" } }, phub.gen_server.get_state(pid))
    phub.gen_server.stop(pid)
    assert.equal("noproc", select(2, phub.gen_server.get_state(pid)).code)
  end)

  it_follows_casts("every kind of child",
    { plain = {}, durable = { durable = true }, sleeper = { durable = true, sleep_after = 1000 } })

  it("returns the fields of objects, and runs no metamethod", function()
    local Account = { __index = error, __pairs = error, __len = error }
    local owner = setmetatable({ name = "ann" }, Account)
    local _, failure = phub.gen_server.call("nobody", "hello")
    local account = setmetatable({ balance = 5, owner = owner, signers = { owner }, failure = failure }, Account)
    local pid = assert(phub.gen_server.start { init = function() return account end })
    local copy = assert(phub.gen_server.get_state(pid))
    assert.equal(tostring(failure), tostring(copy.failure))
    copy.failure = nil
    assert.same({ balance = 5, owner = { name = "ann" }, signers = { { name = "ann" } } }, copy)
    assert.equal(Account, getmetatable(owner))
    owner.account = account
    assert.equal("not_serialisable", select(2, phub.gen_server.get_state(pid)).code)
    owner.account = nil
    for _ = 1, 100000 do account.balance = { account.balance } end
    assert.equal("not_serialisable", select(2, phub.gen_server.get_state(pid)).code)
    assert.is_true(phub.gen_server.stop(pid))
  end)

  it("fails without harm to its target", function()
    local function code(...) return select(2, phub.gen_server.get_state(...)).code end
    local plain = phub.process.spawn(phub.process.receive)
    assert.equal("invalid_argument", code(plain))
    assert.is_true(phub.process.alive(plain))
    phub.process.kill(plain, "kill")
    local pid = assert(phub.gen_server.start {
      init = function() return { print } end,
      handle_call = function() return code(phub.process.self()) end,
      handle_cast = function() phub.process.sleep(math.huge) end,
    })
    assert.equal("not_serialisable", code(pid))
    assert.equal("calling_self", phub.gen_server.call(pid, "ask"))
    phub.gen_server.cast(pid, "hang")
    assert.equal("timeout", code(pid, 10))
    phub.process.kill(pid, "kill")
    assert.same({ "noproc", "noconnection", "not_alive" },
      { code "nobody", code { "x", "far@host" }, code { hub = "no", child = "x" } })
    assert.error_matches(function() phub.gen_server.get_state(5) end, "bad argument #1 to 'get_state'")
    assert.error_matches(function() phub.gen_server.get_state { hub = "rooms" } end, "bad argument #1 to 'get_state'")
    assert.error_matches(function() phub.gen_server.get_state("x", -1) end, "bad argument #2 to 'get_state'")
  end)
end)
