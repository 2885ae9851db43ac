-- The node's side of `phub state`, under load and faults. spec/cluster/command_state_spec.lua tests the command itself.
local testing = require "phub.testing"
local phub = require "phub"
local core = require "phub.core"
local releases = require "spec.support.releases"
local states = require "phub.hub.states"

local add = releases.add

local function boot(version, more, quorum)
  releases.load(version, more)
  local strategy = phub.strategy.partition_tolerance.static_quorum { quorum_size = 2, startup_confirm = true }
  assert(phub.start_link { hub_id = "h", partition_tolerance_strategy = quorum and strategy or nil })
end

local function cluster_of(nodes, ...)
  local arguments = table.pack(...)
  return testing.cluster { nodes = nodes, setup = function() boot(table.unpack(arguments, 1, arguments.n)) end }
end

local function get(id, ms)
  local entry
  assert(states.read("h", { id }, ms or 5000, function(entries) entry = entries[1] end))
  if entry.err then return nil, entry.err end
  return core.state_unpack(entry.packed)
end

local function set(id, state, change, ms)
  change = change or {}
  change.packed = core.state_pack(state)
  return states.replace("h", id, change, ms or 5000)
end

-- The node that holds the child, and another one.
local function places(cluster, id)
  local name = select(3, cluster[1]:run(releases.why, id))
  for i, node in ipairs(cluster) do
    if node.name == name then return node, cluster[i % #cluster + 1] end
  end
end

describe("a replaced state", function()
  it("outlives a crash of the child's node right after the answer, and keeps its version and timers", function()
    testing.seeds(3, function()
      local cluster <close> = cluster_of(3, 2, nil, true)
      cluster[1]:run(add, "w", 7)
      cluster[1]:run(add, "w", "interest")
      local holder, other = places(cluster, "w")
      cluster:slow(20, 30)
      assert.is_true(holder:run(set, "w", { cents = 900 }))
      holder:kill()
      cluster:sleep(30000)
      assert.equal(9, other:run(add, "w", 0))
      assert.equal(2, other:run(get, "w").version)
      cluster:sleep(600000)
      assert.equal(10, other:run(add, "w", 0))
    end)
  end)

  it("is not overwritten by a callback that was running, whose caller gets no reply", function()
    local cluster <close> = cluster_of(2, 1, {
      handle_call = function(state, euros, from)
        state.euros = state.euros + euros
        phub.gen_server.reply(from, state.euros)
        phub.process.sleep(euros)
        return phub.gen_server.noreply
      end,
      handle_cast = function(state, euros) state.euros = state.euros + euros end,
      init = function()
        phub.process.trap_exit(true)
        return { euros = 0 }
      end,
      terminate = function() print "terminate has run" end,
    })
    assert.equal(1, cluster[1]:run(add, "w", 1))
    local reply, err = cluster[1]:run(function()
      phub.process.spawn(function()
        phub.process.sleep(100)
        phub.cast("h", "w", 5) -- waits in the mailbox, and is for the next instance
        phub.process.sleep(100)
        assert(set("w", { euros = 50 }))
      end)
      return add("w", 1000)
    end)
    assert.same({ nil, "exit" }, { reply, err.code })
    cluster:sleep(2000)
    assert.equal(55, cluster[2]:run(add, "w", 0))
    assert.not_matches("terminate has run", cluster:log())
  end)

  it("is refused if the state has changed since its revision, but not because the child has moved", function()
    local cluster <close> = cluster_of(3, 1)
    cluster[1]:run(add, "w", 7)
    local state = { euros = 7 }
    for i = 1, 20 do state["key" .. i] = i end
    assert.is_true(cluster[1]:run(set, "w", state))
    local saved = cluster[1]:run(get, "w")
    local holder, other = places(cluster, "w")
    holder:stop()
    assert.equal(7, other:run(add, "w", 0))
    assert.equal(saved.revision, other:run(get, "w").revision)
    local pid = other:run(function() return tostring((phub.get_pid("h", "w"))) end)
    assert.is_false(other:run(set, "w", saved.state, { revision = saved.revision }))
    assert.equal(pid, other:run(function() return tostring((phub.get_pid("h", "w"))) end))
    assert.equal(8, other:run(add, "w", 1))
    assert.equal("state_changed", select(2, other:run(set, "w", saved.state, { revision = saved.revision })).code)
    assert.equal(8, other:run(add, "w", 0))
  end)

  it("is neither written nor read by a node that the others have replaced", function()
    local cluster <close> = cluster_of(3, 1, nil, true)
    cluster[1]:run(add, "w", 7)
    cluster:settle()
    local holder, other = places(cluster, "w")
    local rest = {}
    for _, node in ipairs(cluster) do rest[#rest + 1] = node ~= holder and node.number or nil end
    cluster:cut({ holder.number }, rest)
    assert.is_nil((holder:run(set, "w", { euros = 1000 }, {}, 500)))
    assert.is_nil((holder:run(get, "w", 500)))
    cluster:sleep(30000)
    assert.equal(8, other:run(add, "w", 1))
    assert.equal("partitioned", select(2, holder:run(get, "w")).code)
    cluster:heal()
    cluster:settle()
    assert.same({ euros = 8 }, holder:run(get, "w").state)
  end)

  it("repairs a child that no node can migrate, at once", function()
    local cluster <close> = cluster_of(3, 1)
    cluster[1]:run(add, "w", 7)
    assert.is_true(cluster[1]:run(set, "w", { cents = 700 }, { version = 2 }))
    cluster:sleep(200000)
    local saved = cluster[2]:run(get, "w")
    assert.same({ 2, { cents = 700 } }, { saved.version, saved.state })
    assert.is_true(cluster[3]:run(set, "w", { euros = 7 }, { version = 1, revision = saved.revision }))
    assert.equal(7, cluster[1]:run(add, "w", 0, 500))
  end)

  it("can be written and read while no node has the child's module", function()
    local cluster <close> = cluster_of(3, 1)
    cluster[1]:run(add, "w", 7)
    for _, node in ipairs(cluster) do node:run(function() package.loaded.wallet = nil end) end
    cluster[1]:run(phub.restart_child, "h", "w", { timeout = 100 })
    cluster:sleep(10000)
    assert.matches("module_not_found", select(2, cluster[1]:run(releases.why, "w")))
    for i, node in ipairs(cluster) do
      assert.same({ euros = 6 + i }, node:run(get, "w").state)
      assert.is_true(node:run(set, "w", { euros = 7 + i }))
      cluster:sleep(5000)
    end
    cluster[2]:run(releases.load, 1)
    assert.equal(10, cluster[1]:run(add, "w", 0, 60000))
  end)

  it("reaches a child that saves by itself, and no child that saves nothing", function()
    local cluster <close> = cluster_of(2, 1)
    local function call(id, module) return phub.call("h", { id = id, start = { module, "start" } }, "add") end
    assert.equal(1, cluster[1]:run(call, "keeper", "spec.support.keeper"))
    assert.equal(1, cluster[1]:run(call, "plain", "spec.support.counter"))
    assert.equal(1, cluster[2]:run(get, "keeper").state)
    assert.is_true(cluster[2]:run(set, "keeper", 41))
    assert.equal(42, cluster[1]:run(call, "keeper", "spec.support.keeper"))
    assert.equal("not_found", select(2, cluster[2]:run(get, "plain")).code)
    assert.equal("not_found", select(2, cluster[2]:run(set, "plain", 5)).code)
    assert.equal("no_child", select(2, cluster[2]:run(set, "nobody", 5)).code)
    assert.equal(2, cluster[1]:run(call, "plain", "spec.support.counter"))
  end)

  it("may be nil for a child that saves by itself, and for a durable child only if it is nil already", function()
    local cluster <close> = cluster_of(2, 1)
    local function call()
      return phub.call("h", { id = "keeper", start = { "spec.support.keeper", "start" } }, "add")
    end
    assert.equal(1, cluster[1]:run(call))
    assert.is_true(cluster[2]:run(set, "keeper", nil))
    assert.equal(1, cluster[1]:run(call))
    cluster[1]:run(add, "w", 7)
    assert.equal("invalid_argument", select(2, cluster[2]:run(set, "w", nil, { version = 2 })).code)
    assert.equal(7, cluster[1]:run(add, "w", 0))
    for _, node in ipairs(cluster) do
      node:run(function() releases.load(1, { prepare_handover_state = function() end }) end)
    end
    cluster[1]:run(add, "nothing", 7)
    assert.is_false(cluster[2]:run(set, "nothing", nil))
  end)

  -- Callers and operators both add tokens to a set. Each token whose addition was acknowledged must stay.
  -- The child "c" often sleeps in between.
  it("loses no acknowledged write, neither its own nor a caller's, while nodes fail", function()
    testing.seeds(os.getenv "PHUB_SPEC_FULL" and 300 or 8, function()
      local cluster <close> = cluster_of(3, 1, { handle_call = function(state, token) state[token] = true end }, true)
      cluster[1]:run(function()
        local told = { acknowledged = {}, sets = 0, stale = {} }
        package.loaded.told = told
        local function repeat_with(id, pause, write)
          local acknowledged = told.acknowledged[id]
          phub.process.spawn(function()
            for n = 1, math.huge do
              local token = pause .. ":" .. n
              if told.over then return end
              acknowledged[#acknowledged + 1] = write(id, token, acknowledged) and token or nil
              phub.process.sleep(math.random(pause))
            end
          end)
        end
        local function edit(id, token, acknowledged)
          local last = acknowledged[#acknowledged]
          local saved = get(id)
          if not saved then return false end
          if last and not saved.state[last] then table.insert(told.stale, last) end
          saved.state[token] = true
          phub.process.sleep(math.random(0, 200)) -- callers write meanwhile
          local done = set(id, saved.state, { revision = saved.revision })
          told.sets = told.sets + (done and 1 or 0)
          return done
        end
        for _, id in ipairs { "a", "b", "c" } do
          told.acknowledged[id] = {}
          local slowness = id == "c" and 4 or 1
          repeat_with(id, 1000 * slowness, function(_, token) return not select(2, add(id, token, 2000, 1000)) end)
          repeat_with(id, 1500 * slowness, edit)
        end
      end)
      cluster:faults { n = 6, kinds = { "kill", "stop", "pause", "cut", "slow" }, nodes = { 2 } }
      cluster:sleep(20000)
      local lost, stale, sets = cluster[1]:run(function()
        local told, lost = package.loaded.told, {}
        told.over = true
        phub.process.sleep(15000)
        for id, tokens in pairs(told.acknowledged) do
          local state = assert(get(id)).state
          for _, token in ipairs(tokens) do lost[#lost + 1] = not state[token] and id .. " " .. token or nil end
        end
        return lost, told.stale, told.sets
      end)
      assert.same({}, lost)
      assert.same({}, stale)
      assert.is_true(sets > 30)
    end)
  end)
end)

describe("a read of states", function()
  it("times out if its process dies", function()
    local cluster <close> = cluster_of(1, 1)
    cluster[1]:run(add, "w", 7)
    cluster[1]:run(function() core.state_read = function() core.kill(core.self(), "kill") core.receive() end end)
    assert.equal("timeout", select(2, cluster[1]:run(get, "w")).code)
  end)
end)
