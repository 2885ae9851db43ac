-- skip: thread (simulated nodes have no threads)
local cluster = require "spec.support.simulated"
local eventually = require "spec.support.eventually"
local here = require "spec.support.here"

local COUNT = math.tointeger(tonumber(os.getenv "PHUB_SPEC_COUNTERS") or 300)

local START = [[
  local n, start = ...
  local specs = require "spec.support.counter".specs(n, start)
  return phub.start_children("h", specs, { awaitable = true }):await().status
]]

local function hub(strategy)
  return { hub = ('{ hub_id = "h", migration_strategy = require "phub.strategy".migration.%s }'):format(strategy) }
end

-- Clients on the node add one to counters, by child id, until they are told to stop.
local CLIENTS = [[
  local clients, children = ...
  local gen_server = require "phub.gen_server"
  _G.told, _G.failed, _G.calls, _G.slow, _G.ended = {}, {}, 0, 0, 0
  for _ = 1, clients do
    phub.process.spawn(function()
      while not _G.over do
        local i = math.random(children)
        local began = phub.process.now()
        local n, err = gen_server.call({ hub = "h", child = "c" .. i }, "add", 10000)
        local ms = phub.process.now() - began
        _G.calls = _G.calls + 1
        _G.slow = math.max(_G.slow, ms)
        if err then
          _G.failed[#_G.failed + 1] = ("c%d: %s"):format(i, tostring(err))
        else
          _G.told[i] = (_G.told[i] or 0) + 1
        end
      end
      _G.ended = _G.ended + 1
    end)
  end
]]

-- What went wrong with the clients or the counters, as text; and figures.
local CHECK = [[
  local clients, children = ...
  local gen_server = require "phub.gen_server"
  _G.over = true
  while _G.ended < clients do phub.process.sleep(5) end
  local wrong = { table.unpack(_G.failed, 1, 5) }
  for i = 1, children do
    local state = gen_server.call({ hub = "h", child = "c" .. i }, "get")
    if state.n ~= (_G.told[i] or 0) then
      wrong[#wrong + 1] = ("c%d is at %d, clients were told %d"):format(i, state.n, _G.told[i] or 0)
    end
  end
  return table.concat(wrong, "; ", 1, math.min(#wrong, 8)), _G.calls, _G.slow
]]

describe("children that move with their state", function()
  local c
  after_each(function()
    if c then c:stop() end
    c = nil
  end)

  for _, strategy in ipairs { "hot_swap { handover = true }", "cold_swap { handover = true }" } do
    it(("lose no count as nodes leave and join: %s"):format(strategy), function()
      c = cluster.start(3, hub(strategy)):settle()
      assert.equal("ok", c[1]:eval(START, COUNT))
      c[1]:eval(CLIENTS, 4, COUNT)
      local third = here(c[3])
      assert.is_true(third > 0)
      c[3]:stop(60000)
      local fourth = c:add()
      eventually(function() return here(fourth) >= COUNT // 6 end, 30000)
      c[2]:stop(60000)
      eventually(function() return here(c[1]) + here(fourth) == COUNT end, 30000)
      local wrong, calls, slow = c[1]:eval_within(60000, CHECK, 4, COUNT)
      if os.getenv "PHUB_SPEC_VERBOSE" then print(strategy, calls, slow) end
      assert.equal("", wrong)
      assert.is_true(calls > COUNT)
    end)
  end

  local HOT_SWAP = 'require "phub.strategy".migration.hot_swap { handover = true }'
  local COLD_SWAP = HOT_SWAP:gsub("hot", "cold")
  local OWN = 'require "examples.strategies.slow_drain"'

  local function replicated(nodes, factor, migration)
    c = cluster.start(nodes, { hub = ([[{ hub_id = "h",
      migration_strategy = %s,
      redundancy_strategy = require "phub.strategy".redundancy.replication {
        replication_factor = %d, replication_model = "active_passive" }
    }]]):format(migration or HOT_SWAP, factor) }):settle()
  end

  for how, migration in pairs { [""] = HOT_SWAP, [", with a migration strategy of one's own"] = OWN } do
    it("lose no count where another instance stands by" .. how, function()
      local count = COUNT // 3
      replicated(3, 2, migration)
      local function all_have_two()
        eventually(function()
          return c[1]:eval([[
            for i = 1, ... do if #phub.get_pids("h", "c" .. i) ~= 2 then return false end end
            return true ]], count)
        end, 30000)
      end
      assert.equal("ok", c[1]:eval(START, count))
      c[1]:eval(CLIENTS, 4, count)
      c[3]:stop(60000)
      all_have_two()
      local fourth = c:add()
      eventually(function() return here(fourth) > 0 end, 30000)
      c[2]:stop(60000)
      all_have_two()
      local wrong, calls = c[1]:eval_within(60000, CHECK, 4, count)
      assert.equal("", wrong)
      assert.is_true(calls > count)
    end)
  end

  for nodes, migration in pairs { [2] = HOT_SWAP, [3] = COLD_SWAP } do
    for start, how in pairs { start = "it replaces", start_sum = "alter_handover_state adds it to" } do
      it(("give their state to the next active one of %d: %s its own"):format(nodes, how), function()
        replicated(nodes, nodes, migration)
        assert.equal("ok", c[1]:eval(START, COUNT, start))
        c[1]:eval(CLIENTS, 4, COUNT)
        c[nodes]:stop(60000)
        assert.equal("", (c[1]:eval_within(60000, CHECK, 4, COUNT)))
      end)
    end
  end

  it("keep the state of each instance while the new place does not take it", function()
    replicated(2, 2)
    assert.equal("ok", c[1]:eval(START, COUNT, "start_failing"))
    c[1]:eval([[
      for i = 1, ... do
        for _, pid in ipairs(phub.get_pids("h", "c" .. i)) do phub.gen_server.cast(pid, 2) end
      end ]], COUNT)
    local joined = c:add()
    c[1].process:expect_error "not this"
    c[2].process:expect_error "not this"
    eventually(function() return joined:eval "return require 'spec.support.counter'.refused" > COUNT end, 30000)
    assert.equal(0, here(joined))
    -- The moves are tried again and again, and an instance is not listed during an attempt.
    assert.equal(2 * 2 * COUNT, c[1]:eval([[
      local sum = 0
      for i = 1, ... do
        while #phub.get_pids("h", "c" .. i) < 2 do phub.process.sleep(1) end
        for _, pid in ipairs(phub.get_pids("h", "c" .. i)) do sum = sum + phub.gen_server.call(pid, "get").n end
      end
      return sum ]], COUNT))
  end)

  -- Each counter gets its own number, then a node joins that takes some of them over.
  local function moved(strategy, start, count, set)
    c = cluster.start(1, hub(strategy))
    assert.equal("ok", c[1]:eval(START, count, start))
    c[1]:eval(set, count)
    local joined = c:add()
    eventually(function() return here(joined) > count // 4 end, 30000)
    return joined
  end

  it("hand over what prepare_handover_state returns", function()
    moved("hot_swap { handover = true }", "start_sum", 40, [[
      for i = 1, ... do phub.gen_server.cast({ hub = "h", child = "c" .. i }, i) end
    ]])
    assert.same({ 1, 2, 3, 40 }, c[1]:eval [[
      local seen = {}
      for _, i in ipairs { 1, 2, 3, 40 } do
        seen[#seen + 1] = phub.gen_server.call({ hub = "h", child = "c" .. i }, "get").n
      end
      return seen
    ]])
  end)

  for _, confirm in ipairs { "false", "true" } do
    it("may be processes that are no gen_servers; confirm_handover = " .. confirm, function()
      moved(("hot_swap { handover = true, confirm_handover = %s }"):format(confirm), "start_plain", 40, [[
        for i = 1, ... do
          phub.send("h", "c" .. i, "later")
          for _ = 1, i do phub.process.send(phub.get_pid("h", "c" .. i), "add") end
        end
      ]])
      assert.equal("", c[1]:eval [[
        local wrong = {}
        for i = 1, 40 do
          phub.process.send(phub.get_pid("h", "c" .. i), { "get", phub.process.self() })
          local got = phub.process.receive(5000)
          if not got or got[2] ~= i then wrong[#wrong + 1] = i .. ": " .. tostring(got and got[2]) end
        end
        return table.concat(wrong, ", ")
      ]])
    end)
  end

  it("stay while their state cannot travel", function()
    c = cluster.start(1, hub "hot_swap { handover = true }")
    assert.equal("ok", c[1]:eval(START, 40))
    c[1]:eval [[
      for i = 1, 40 do phub.gen_server.call({ hub = "h", child = "c" .. i }, "unable") end
      for i = 1, 40 do phub.gen_server.call({ hub = "h", child = "c" .. i }, "add") end
    ]]
    local joined = c:add()
    c[1].process:expect_error "does not move: its state cannot be handed over: state.callback: function"
    assert.equal(0, here(joined))
    assert.equal("", c[1]:eval [[
      local calls, errors = {}, {}
      for i = 1, 120 do
        local pid = phub.get_pid("h", "c" .. i % 40 + 1)
        calls[i] = phub.process.monitor(phub.process.spawn(function()
          for _ = 1, 300 do
            local _, err = phub.gen_server.call(pid, "slowly")
            if err then errors[#errors + 1] = err.code end
          end
        end))
      end
      for _ = 1, #calls do phub.process.receive() end
      return table.concat(errors, " ")
    ]]) -- nobody who calls a pid notices the moves that fail
    c[1]:eval [[
      for i = 1, 40 do phub.gen_server.call({ hub = "h", child = "c" .. i }, "able") end
    ]]
    eventually(function() return here(joined) > 10 end, 30000)
    assert.equal(40, c[1]:eval [[
      local n = 0
      for i = 1, 40 do n = n + phub.gen_server.call({ hub = "h", child = "c" .. i }, "get").n end
      return n
    ]])
  end)

  for count, why in pairs { "its state cannot be handed over: .*not now",
    "it could not start at its new place: .*not this" } do
    it(("go on where they are when a callback raises (%d)"):format(count), function()
      c = cluster.start(1, hub "hot_swap { handover = true }")
      assert.equal("ok", c[1]:eval(START, 20, "start_failing"))
      local add = [[
        for i = 1, 20 do phub.gen_server.call({ hub = "h", child = "c" .. i }, "add") end
      ]]
      for _ = 1, count do c[1]:eval(add) end
      local joined = c:add()
      c[1].process:expect_error(why)
      assert.equal(0, here(joined))
      for _ = count, 2 do c[1]:eval(add) end
      eventually(function() return here(joined) > 2 end, 30000)
      assert.equal(20 * 3, c[1]:eval [[
        local n = 0
        for i = 1, 20 do n = n + phub.gen_server.call({ hub = "h", child = "c" .. i }, "get").n end
        return n
      ]])
    end)
  end

  -- A hub whose children run the module m, which `body` adds to. m.first: this is the first node.
  local function hub_of(strategy, body)
    return { hub = ([[(function()
      local m = { first = phub.node.self():find("1@", 1, true) ~= nil }
      function m.start(id) return phub.gen_server.start_link(m, id) end
      function m.init(id) return { id = id, n = 0 } end
      function m.handle_call(state) state.n = state.n + 1 return state.n end
      %s
      package.loaded.moving, _G.m = m, m
      return { hub_id = "h", migration_strategy = require "phub.strategy".migration.%s }
    end)()]]):format(body, strategy) }
  end

  local function begin(node, count)
    assert.equal("ok", node:eval([[
      local specs = {}
      for i = 1, ... do specs[i] = { id = "c" .. i, start = { "moving", "start", { "c" .. i } } } end
      return phub.start_children("h", specs, { awaitable = true }):await().status
    ]], count))
  end

  -- What the chunk returns, once that is not nil.
  local function told(node, chunk)
    return (eventually(function() return node:eval(chunk) end, 30000))
  end

  local FAILURES = {
    ["init fails"] = [[
      function m.init(id)
        if m.first then return { id = id, n = 0 } end
        m.tried(id)
        return nil, "no port"
      end
    ]],
    ["alter_handover_state raises"] = [[
      function m.alter_handover_state(state, given)
        if m.first then return given end
        m.tried(state.id)
        error "not this"
      end
    ]],
  }
  for _, strategy in ipairs { "hot_swap", "cold_swap" } do
    for what, body in pairs(FAILURES) do
      it(("wait longer each time when %s at the new place: %s"):format(what, strategy), function()
        c = cluster.start(1, hub_of(strategy .. " { handover = true }", [[
          local times = {}
          function m.tried(id)
            times[id] = times[id] or {}
            table.insert(times[id], phub.process.now())
            if #times[id] == 4 then m.took = times[id][4] - times[id][1] end
          end
        ]] .. body))
        begin(c[1], 10)
        c[1]:eval [[ for i = 1, 10 do phub.gen_server.call({ hub = "h", child = "c" .. i }, "add") end ]]
        local joined = c:add()
        local took = told(joined, "return m.took")
        assert.is_true(took > 1000, ("four tries took %s ms"):format(took)) -- 0.2 + 0.4 + 0.8 s
        assert.same({ 2, 2, 2 }, c[1]:eval [[
          local seen = {}
          for i = 1, 10, 4 do seen[#seen + 1] = phub.gen_server.call({ hub = "h", child = "c" .. i }, "add") end
          return seen
        ]])
      end)
    end
  end

  -- Children that are no gen_servers. They hand their state over, and take one with m.taken.
  local PLAIN = [[
    function m.taken() end
    function m.start()
      return phub.process.spawn_link(function()
        while true do
          local msg = phub.process.receive()
          if msg[2] == "send_handover_state" then
            phub.process.send(msg[3], { "process_hub", "handover", msg[4], { state = 1, opts = msg[5] } })
          elseif msg[2] == "handover" then
            m.taken(msg[3], msg[4].opts)
          end
        end
      end)
    end
  ]]

  local UNABLE = {
    ["whose new instance raises"] = [[ function m.alter_handover_state() error "not this" end ]],
    ["that do not confirm"] = PLAIN,
  }
  for what, body in pairs(UNABLE) do
    it("do not hold up the stop of their node: those " .. what, function()
      c = cluster.start(2, hub_of([[hot_swap {
        handover = true, confirm_handover = true, handover_data_wait = 500 }]], body)):settle()
      begin(c[1], 30)
      assert.is_true(here(c[2]) > 0)
      c[2]:stop(30000) -- dsup_shutdown_timeout is 60 s
      c[1]:eval [[ m.alter_handover_state = nil ]]
      eventually(function() return here(c[1]) == 30 end, 30000)
    end)
  end

  it("answer no call once their state has been taken out, though they trap exits", function()
    c = cluster.start(1, hub_of("hot_swap { handover = true, retention = 30000, handover_data_wait = 30000 }", [[
      function m.init(id)
        phub.process.trap_exit(true)
        return { id = id, n = 0 }
      end
      function m.alter_handover_state(_, given)
        m.altering = given.id
        while not m.go do phub.process.sleep(5) end
        return given
      end
    ]]))
    begin(c[1], 10)
    c[1]:eval [[
      _G.pids = {}
      for i = 1, 10 do _G.pids["c" .. i] = phub.get_pid("h", "c" .. i) end
    ]]
    local joined = c:add()
    local id = told(joined, "return m.altering")
    local answer = c[1]:send([[
      local n, err = phub.gen_server.call(_G.pids[...], "add", 30000)
      return n or err.code
    ]], id)
    c[1]:eval "phub.process.sleep(20)" -- the call waits in the mailbox
    for _, node in ipairs(c) do node:eval "m.go = true" end
    assert.equal("noproc", answer(30000))
    assert.equal(1, c[1]:eval([[ return phub.gen_server.call({ hub = "h", child = ... }, "add") ]], id))
  end)

  for how, strategy in pairs {
    ["phub's strategy"] = 'phub.strategy.migration.hot_swap { handover = true }',
    ["one's own"] = '{ name = "still", handover = true, init = type, handle_migration = type }',
    ["one that is built on phub's"] = [[
      setmetatable({ name = "built" }, { __index = phub.strategy.migration.hot_swap { handover = true } })]],
  } do
    it("become one when a cut heals: alter_handover_state gets the state of the other; " .. how, function()
      c = cluster.start(2, { hub = ('{ hub_id = "h", migration_strategy = %s }'):format(strategy) }):settle()
      assert.equal("ok", c[1]:eval(START, 20, "start_sum"))
      c[1]:eval("assert(phub.node.disconnect(...))", c[2].name)
      for _, node in ipairs(c) do
        eventually(function() return here(node) == 20 end, 30000)
        node:eval [[
          for i = 1, 20 do phub.gen_server.call({ hub = "h", child = "c" .. i }, "add") end
        ]]
      end
      c[1]:eval("assert(phub.node.connect(...))", c[2].address)
      eventually(function() return here(c[1]) + here(c[2]) == 20 end, 30000)
      eventually(function()
        return c[1]:eval [[
          for i = 1, 20 do
            local n = phub.gen_server.call({ hub = "h", child = "c" .. i }, "get").n
            if n ~= 2 then return false, ("c%d is at %d"):format(i, n) end
          end
          return true
        ]]
      end, 30000)
    end)
  end

  it("become one when a cut heals: the log says so if the other one's state is refused", function()
    c = cluster.start(2, hub_of("hot_swap { handover = true }", [[
      function m.alter_handover_state(state, given)
        return state.n > 0 and error "not this" or given
      end ]])):settle()
    begin(c[1], 10)
    c[1]:eval("assert(phub.node.disconnect(...))", c[2].name)
    for _, node in ipairs(c) do
      eventually(function() return here(node) == 10 end, 30000)
      node:eval [[ for i = 1, 10 do phub.call("h", "c" .. i, "add") end ]]
    end
    c[1]:eval("assert(phub.node.connect(...))", c[2].address)
    eventually(function() return here(c[1]) + here(c[2]) == 10 end, 30000)
    eventually(function() return c[1]:logged "not this" + c[2]:logged "not this" > 0 end)
  end)

  it("become one when a cut heals: plain processes are told where to confirm that", function()
    c = cluster.start(2, hub_of("hot_swap { handover = true, confirm_handover = true }", PLAIN .. [[
      function m.taken(id, opts)
        phub.process.send(opts.confirmation_receiver, { "process_hub", "handover_confirmed", id })
        m.receiver = tostring(opts.confirmation_receiver)
      end
    ]])):settle()
    begin(c[1], 10)
    c[1]:eval("assert(phub.node.disconnect(...))", c[2].name)
    for _, node in ipairs(c) do
      eventually(function() return here(node) == 10 end, 30000)
    end
    c[1]:eval("assert(phub.node.connect(...))", c[2].address)
    assert.matches(c[1].name, told(c[1], "return m.receiver"), 1, true)
  end)
end)
