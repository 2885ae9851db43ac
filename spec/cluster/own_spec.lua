-- Hubs with strategies of their user's own, those in examples/strategies among them.
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"
local os_process = require "spec.support.os_process"
local tally = require "spec.support.tally"

local COUNT = 60

-- children <prefix>1 to <prefix>count -> status, the reason of the first error
local START = [[
  local prefix, count, options = ...
  options = options or {}
  options.awaitable = true
  local specs = require "spec.support.census".specs(prefix, count)
  local future, err = phub.start_children("h", specs, options)
  if not future then return err.code, err.message end
  local result = future:await()
  return result.status, result.errors[1] and result.errors[1].reason ]]

describe("a strategy of one's own", function()
  local c

  after_each(function()
    if c then c:stop() end
    os_process.finish()
  end)

  local function hub(strategy) return ('{ hub_id = "h", distribution_strategy = %s }'):format(strategy) end

  local function add(label)
    local name = ("%s-%s%d@127.0.0.1"):format(label, c.prefix, #c + 1)
    local node = c:add { node = ("{ name = %q }"):format(name) }
    node.name = name
    return node
  end

  local function all_on(where, prefix, label)
    for id, names in pairs(where) do
      for _, name in ipairs(names) do
        if id:find("^" .. prefix) and not name:find("^" .. label) then return nil, id .. " on " .. name end
      end
    end
    return true
  end

  local function shares(where)
    local n = {}
    for _, names in pairs(where) do n[names[1]] = (n[names[1]] or 0) + 1 end
    return n
  end

  it("places children by the label of a node, through joins and deaths", function()
    c = cluster.start(0, { hub = hub [[require "spec.support.by_label"]] })
    add "web" add "gpu"
    tally.hubs(c)
    assert.same({ "error", "invalid_placement" }, { c[1]:eval(START, "x", 1, { metadata = { needs = "tpu" } }) })
    assert.same({ "invalid_placement", "metadata.needs is the label of a node" },
      { c[1]:eval(START, "x", 1, { metadata = { needs = 1 } }) })
    assert.same({ "ok" }, { c[1]:eval(START, "any", COUNT) })
    assert.same({ "ok" }, { c[2]:eval(START, "gpu", COUNT, { metadata = { needs = "gpu" } }) })
    local ids = tally.ids("any", COUNT)
    table.move(tally.ids("gpu", COUNT), 1, COUNT, #ids + 1, ids)
    tally.settle(c, ids)
    assert(all_on(tally.running(c), "gpu", "gpu"))
    assert.is_truthy(shares(tally.running(c))[c[1].name], "the web node has none")

    local third = add "gpu"
    tally.hubs(c)
    eventually(function() return (shares(tally.running(c))[third.name] or 0) > COUNT // 4 end)
    tally.settle(c, ids)
    assert(all_on(tally.running(c), "gpu", "gpu"))
    eventually(function() return tally.registries(c) end)

    c[2]:kill()
    tally.settle(c, ids)
    assert(all_on(tally.running(c), "gpu", "gpu"))
    third:kill() -- the last of its kind: its children wait for another one
    tally.settle(c, tally.ids("any", COUNT))
    add "gpu"
    tally.settle(c, ids)
  end)

  it("that is sticky leaves children where they are", function()
    local sticky = [[(function()
      local s = { name = "last", sticky = true, nodeup_redistribution = %s, init = print, children_init = type }
      function s.belongs_to(_, _, ids, n, nodes)
        local t = {}
        asked = (asked or 0) + #ids
        for _, id in ipairs(ids) do t[id] = { nodes[#nodes] } end
        return t
      end
      return s
    end)()]]
    c = cluster.start(2, { hub = hub(sticky:format "nil") })
    tally.hubs(c)
    assert.same({ "ok" }, { c[1]:eval(START, "c", COUNT) })
    local ids = tally.ids("c", COUNT)
    assert.same({ [c[2].name] = COUNT }, shares(tally.running(c)))
    local asked = c[2]:eval "return asked"
    c:add()
    tally.hubs(c)
    c[1]:eval(START, "new", 1)
    eventually(function() return tally.running(c).new1 end)
    assert.same({ [c[2].name] = COUNT, [c[3].name] = 1 }, shares(tally.running(c)))
    assert.is_true(c[2]:eval "return asked" <= asked + 1)
    ids[#ids + 1] = "new1"
    c[2]:kill()
    tally.settle(c, ids)
    assert.same({ [c[3].name] = COUNT + 1 }, shares(tally.running(c)))
    c:stop()

    c = cluster.start(2, { hub = hub(sticky:format "true") })
    tally.hubs(c)
    assert.same({ "ok" }, { c[1]:eval(START, "c", COUNT) })
    c:add()
    eventually(function() return shares(tally.running(c))[c[3].name] == COUNT end)
  end)

  it("that is sticky gives children to a node that joins, and not again when another one leaves", function()
    c = cluster.start(3, { hub = hub [[(function()
      local s = { name = "even", sticky = true, nodeup_redistribution = true, init = print, children_init = type }
      function s.belongs_to(_, _, ids, _, nodes)
        local t = {}
        for _, id in ipairs(ids) do t[id] = { nodes[#nodes % 2 == 0 and #nodes or 1] } end
        return t
      end
      return s
    end)()]] })
    tally.hubs(c)
    assert.same({ "ok" }, { c[1]:eval(START, "c", COUNT) })
    c[2]:kill()
    tally.hubs(c)
    assert.same({ "ok" }, { c[1]:eval(START, "new", 1) })
    assert.same({ [c[1].name] = COUNT, [c[3].name] = 1 }, shares(tally.running(c)))
  end)

  it("keeps nodes apart that lack it, and gives its options to those that have others", function()
    local strategy = [[(function()
      local s = { name = "first", version = %d, options = { at = %d, more = { "x", y = 1.5 } },
        init = function(self) seen = self end, children_init = type }
      function s.belongs_to(self, _, ids, _, nodes)
        local t = {}
        for _, id in ipairs(ids) do t[id] = { nodes[(self.options.at - 1) %% #nodes + 1] } end
        return t
      end
      return s
    end)()]]
    c = cluster.start(1, { hub = hub(strategy:format(1, 1)) })
    c:add { hub = hub(strategy:format(1, 2)) }
    tally.hubs(c)
    eventually(function() return c[2]:eval "return seen.options.at" == 1 end)
    assert.same({ at = 1, more = { "x", y = 1.5 } }, c[2]:eval "return seen.options")
    assert.same({ "ok" }, { c[2]:eval(START, "c", COUNT) })
    assert.same({ [c[1].name] = COUNT }, shares(tally.running(c)))
    for _, other in ipairs { hub(strategy:format(2, 1)), [[{ hub_id = "h" }]] } do
      local node = c:add { hub = other }
      eventually(function() return node:eval(START, "x", 1) == "strategy_mismatch" end)
      assert.matches("first, version 1", select(2, node:eval(START, "x", 1)))
      -- Until this hub has left, its messages reach the child, so the first one must be harmless.
      for _, message in ipairs { 'phub.call("h", "c1", "where")', 'phub.cast("h", "c1", 1)', 'phub.send("h", "c1", 1)',
        'phub.gen_server.stop { hub = "h", child = "c1" }' } do
        eventually(function()
          local code, text = node:eval("local _, err = " .. message .. " if err then return err.code, err.message end")
          return code == "strategy_mismatch" and text:find "first, version 1", ("%s: %s"):format(message, code)
        end)
      end
    end
    assert.same({ [c[1].name] = COUNT }, shares(tally.running(c)))
    c[1]:kill() -- from now on the second one's own options apply
    tally.settle(c, tally.ids("c", COUNT))
    assert.equal(2, c[2]:eval "return seen.options.at")
  end)

  it("is asked about a child again and again, and the log counts the child once", function()
    c = cluster.start(2, { hub = [[{ hub_id = "h", redundancy_strategy = phub.strategy.redundancy.replication,
      distribution_strategy = { name = "short", init = type, children_init = type,
        belongs_to = function(_, _, ids, _, nodes)
          local t = {}
          for _, id in ipairs(ids) do t[id] = { nodes[1], not lacks and nodes[2] or nil } end
          return t
        end } }]] })
    tally.hubs(c)
    assert.same({ "ok" }, { c[1]:eval(START, "c", 3) })
    c[1]:eval "lacks = true for _ = 1, 10 do hub:ask_again() phub.process.sleep(5) end"
    local line = "short.belongs_to gives child c%d 1 node instead of 2, and 2 more no valid place: c%d, c%d, %.%.%.$"
    eventually(function() return c[1]:logged(line) > 0, c[1].process.errors end)
    assert.equal(c[1]:logged "belongs_to", c[1]:logged(line), c[1].process.errors)
  end)

  it("gives way to one of phub's in a rolling restart", function()
    local old = [[require "spec.support.by_label"]]
    c = cluster.start(0, { hub = hub(old) })
    add "web" add "web"
    tally.hubs(c)
    assert.same({ "ok" }, { c[1]:eval(START, "c", COUNT, { metadata = { needs = "web" } }) })
    local new = ('{ hub_id = "h", former_strategies = { distribution_strategy = %s } }'):format(old)
    for i = 1, 2 do
      c:add { hub = new }
      tally.hubs(c)
      if i == 1 then assert.same({}, { c[3]:eval [[ return next(phub.process_list("h", "local")) ]] }) end
      c[i]:stop()
      tally.settle(c, tally.ids("c", COUNT))
    end
    assert.is_true(shares(tally.running(c))[c[3].name] > 0)
    assert.same({ "ok" }, { c[4]:eval(START, "x", COUNT, { metadata = { needs = "nothing" } }) })
  end)

  local function config(...) return ('{ hub_id = "h", %s }'):format(table.concat({ ... }, ", ")) end

  it("gives each zone an instance, and makes the one in the main zone active", function()
    c = cluster.start(0, { hub = config('distribution_strategy = require "examples.strategies.zones".distribution',
      'redundancy_strategy = require "examples.strategies.zones".redundancy') })
    add "west" add "east" add "east"
    tally.hubs(c)
    local start = [[
      local specs = {}
      for i = 1, 20 do specs[i] = { id = "r" .. i, start = { "spec.support.replica", "start" } } end
      return phub.start_children("h", specs, { awaitable = true }):await().status ]]
    assert.equal("ok", c[1]:eval(start))
    local roles = [[
      local all = {}
      for i = 1, 20 do
        for _, pid in ipairs(phub.get_pids("h", "r" .. i)) do
          local said = assert(phub.gen_server.call(pid, "?"))
          table.insert(all, said.node:match "^%a+" .. " " .. tostring(said.role))
        end
      end
      table.sort(all)
      return all[1], all[20], all[21], all[40], #all ]]
    eventually(function()
      assert.same({ "east active", "east active", "west passive", "west passive", 40 }, { c[1]:eval(roles) })
      return true
    end)
    c[2]:kill() c[3]:kill()
    eventually(function()
      assert.same({ "west active", "west active", 20 }, { c[1]:eval(roles:gsub("all%[21%], all%[40%], ", "")) })
      return true
    end)
  end)

  for by, migration in pairs { ["hot_swap"] = "phub.strategy.migration.hot_swap { handover = true }",
    ["a strategy of one's own"] = [[require "examples.strategies.slow_drain"]] } do
    it("hands the state to the instance in the main zone, when that begins, by " .. by, function()
      c = cluster.start(0, { hub = config('distribution_strategy = require "examples.strategies.zones".distribution',
        'redundancy_strategy = require "examples.strategies.zones".redundancy', "migration_strategy = " .. migration) })
      add "west" add "west"
      tally.hubs(c)
      c[1]:eval [[
        assert(phub.start_children("h", require "spec.support.counter".specs(20), { awaitable = true })):await() ]]
      local east, calls = nil, 0
      eventually(function()
        calls = calls + 1
        local there = c[1]:eval([[
          local there = 0
          for i = 1, 20 do
            local n = assert(phub.call("h", "c" .. i, "add"))
            assert(n == ..., ("c%d is at %d after %d calls"):format(i, n, ...))
            if phub.call("h", "c" .. i, "where"):find "^east" then there = there + 1 end
          end
          return there ]], calls)
        east = east or calls > 10 and add "east"
        return there == 20
      end, 30000)
    end)
  end

  -- Two instances of each child; the one on the last node by name is active.
  local TWO = [[redundancy_strategy = { name = "two", init = type, replication_factor = function() return 2 end,
    master_node = function(_, _, _, nodes) return nodes[#nodes] end }]]
  local HOT = "migration_strategy = phub.strategy.migration.hot_swap { handover = true }"
  local COUNTED = [[
    for i = 1, 20 do
      local n = assert(phub.call("h", "c" .. i, "add"))
      if n ~= ... then return ("c%d is at %d, not %d"):format(i, n, ...) end
    end
    return "all" ]]
  local function count_children()
    c[1]:eval [[
      assert(phub.start_children("h", require "spec.support.counter".specs(20), { awaitable = true })):await() ]]
    assert.equal("all", c[1]:eval(COUNTED, 1))
  end
  local function two_each()
    eventually(function()
      for _, names in pairs(c[1]:eval [[return phub.process_list "h"]]) do
        local n = 0
        for _ in pairs(names) do n = n + 1 end
        if n ~= 2 then return nil, n .. " instances" end
      end
      return not c[1]:eval [[return phub.is_locked "h"]]
    end)
  end

  it("gets the state of an instance that moves and is not named any more", function()
    c = cluster.start(0, { hub = config(HOT, TWO) })
    add "m" add "n"
    tally.hubs(c)
    count_children()
    add "a"
    tally.hubs(c)
    two_each()
    assert.equal("all", c[1]:eval(COUNTED, 2))
  end)

  it("gets the state of children whose last hub lacks it", function()
    c = cluster.start(0, { hub = config(HOT) })
    add "z"
    c:add { hub = config(HOT, TWO) }
    c:add { hub = config(HOT, TWO) }
    tally.hubs(c)
    count_children()
    c[1]:stop()
    table.remove(c, 1)
    two_each()
    assert.equal("all", c[1]:eval(COUNTED, 2))
  end)

  it("gets the state of children that had roles under an earlier one", function()
    c = cluster.start(0, { hub = config(HOT, TWO) })
    add "m" add "n"
    tally.hubs(c)
    count_children()
    for i, strategies in ipairs { ("former_strategies = { %s }"):format(TWO), TWO } do
      c.options.hub = config(HOT, strategies)
      for k = 1, 2 do
        add(("m%d%d"):format(i, k))
        tally.hubs(c)
        c[1]:stop()
        table.remove(c, 1)
      end
    end
    two_each()
    assert.equal("all", c[1]:eval(COUNTED, 2))
  end)

  it("leaves its children, with their state, to nodes that lack it, when the last node that has it leaves", function()
    local by_label = [[distribution_strategy = require "spec.support.by_label"]]
    c = cluster.start(0, { hub = config(HOT, by_label) })
    add "old" add "old"
    tally.hubs(c)
    count_children()
    c.options.hub = config(HOT)
    for i = 1, 2 do
      c[i]:stop()
      local node = add "new"
      if i == 1 then eventually(function() return node:eval(START, "x", 1) == "strategy_mismatch" end) end
    end
    tally.hubs(c)
    assert.equal("all", c[3]:eval(COUNTED, 2))
  end)

  it("is asked again when it has another answer", function()
    local strategies = [[(function()
      local function first(nodes)
        table.sort(nodes, function(a, b) return (a == wanted) ~= (b == wanted) and a == wanted or a < b end)
        return nodes
      end
      local place = { name = "place", init = type, children_init = type }
      function place.belongs_to(_, hub, ids, _, nodes)
        local places = {}
        hub:ask_again() -- which is not for now
        for _, id in ipairs(ids) do places[id] = first(nodes) end
        return places
      end
      local role = { name = "role", init = type, replication_factor = function() return instances end,
        redundancy_signal = "all" }
      function role.master_node(_, _, _, nodes) return first(nodes)[1] end
      return { hub_id = "h", distribution_strategy = place, redundancy_strategy = role }
    end)()]]
    for instances = 1, 2 do
      c = cluster.start(2, { hub = strategies:gsub("instances", instances) })
      tally.hubs(c)
      local spec = { id = "a", start = { "spec.support.replica", "start" } }
      assert.equal("ok", c[1]:eval([[ return phub.start_child("h", ..., { awaitable = true }):await().status ]], spec))
      for _, node in ipairs { c[2], c[1] } do
        for _, each in ipairs(c) do each:eval("wanted = ... return hub:ask_again()", node.name) end
        eventually(function()
          local said = node:eval [[ return assert(phub.call("h", "a", "?")) ]]
          return said.node == node.name and said.role == "active"
        end)
      end
      c:stop()
    end
  end)

  it("gives children another number of instances when it is asked again", function()
    local strategy = [[{ name = "tides", init = type, replication_factor = function() return instances or 1 end,
      master_node = function(_, _, _, nodes) return nodes[1] end }]]
    c = cluster.start(2, { hub = config("redundancy_strategy = " .. strategy) })
    tally.hubs(c)
    assert.same({ "ok" }, { c[1]:eval(START, "c", COUNT) })
    for _, instances in ipairs { 2, 1 } do
      for _, node in ipairs(c) do node:eval("instances = ... return hub:ask_again()", instances) end
      eventually(function()
        local all = 0
        for _, names in pairs(tally.running(c)) do all = all + #names end
        return all == COUNT * instances
      end)
    end
  end)

  it("moves children a few at a time, with their state", function()
    c = cluster.start(1, { name = "drain", -- the names decide how many children move
      hub = config 'migration_strategy = require "examples.strategies.slow_drain"' })
    c[1]:eval [[
      local specs = {}
      for i = 1, 60 do specs[i] = { id = "n" .. i, start = { "spec.support.counter", "start", { { n = i } } } } end
      assert(phub.start_children("h", specs, { awaitable = true })):await() ]]
    local where = [[
      local at, wrong = {}, 0
      for i = 1, 60 do
        local node = phub.call("h", "n" .. i, "where")
        at[node] = (at[node] or 0) + 1
        if phub.call("h", "n" .. i, "add") ~= i + ... then wrong = wrong + 1 end
      end
      return at, wrong ]]
    local second, calls = c:add(), 0
    local function look()
      calls = calls + 1
      return c[1]:eval(where, calls)
    end
    eventually(function()
      local at, wrong = look()
      assert.equal(0, wrong)
      return (at[second.name] or 0) > 20
    end)
    second:stop()
    assert.same({ { [c[1].name] = 60 }, 0 }, { look() })
  end)

  it("loses no state when a node leaves while nodes have yet to agree on who else is there", function()
    local held = [[(function()
      local s = { name = "held", handover = true }
      function s.init(self) self.swap = phub.strategy.migration.hot_swap { handover = true } end
      step = 2
      local function wait_for(n) while step < n do phub.process.sleep(5) end end
      function s.handle_migration(self, hub, children, node)
        asked = true
        wait_for(1)
        self.swap:handle_migration(hub, children, node)
        wait_for(2)
      end
      return s
    end)()]]
    c = cluster.start(3, { hub = config("migration_strategy = " .. held) })
    tally.hubs(c)
    c[1]:eval [[
      assert(phub.start_children("h", require "spec.support.counter".specs(60), { awaitable = true })):await()
      for i = 1, 60 do phub.call("h", "c" .. i, "add") end ]]
    local ids = c[2]:eval [[
      local ids = {}
      for id in pairs(phub.process_list("h", "local")) do ids[#ids + 1] = id end
      step, asked = 0, false
      return ids ]]
    c[2]:send [[ phub.stop "h" ]]
    eventually(function() return c[2]:eval "return asked" end)
    c[3]:pause()
    c:launch()
    eventually(function() return #c[2]:eval [[ return phub.nodes "h" ]] == 3 end)
    c[2]:eval "step = 1 phub.process.sleep(100)"
    c[3]:resume()
    c[4]:ready()
    c[2]:eval "phub.process.sleep(200) step = 2"
    assert.equal(0, c[1]:eval([[
      local lost = 0
      for _, id in ipairs(...) do if phub.call("h", id, "add", 10000) ~= 2 then lost = lost + 1 end end
      return lost ]], ids))
  end)

  it("that moves children slowly holds up no node that leaves", function()
    local slow = [[(function()
      local s = require "examples.strategies.slow_drain"
      s.options.pause = 3000
      return s
    end)()]]
    c = cluster.start(2, { hub = config("migration_strategy = " .. slow) })
    tally.hubs(c)
    assert.same({ "ok" }, { c[1]:eval(START, "c", 2 * COUNT) })
    assert.is_true(shares(tally.running(c))[c[2].name] > 30)
    c[2]:stop(6000)
    tally.settle(c, tally.ids("c", 2 * COUNT))
  end)

  it("that tells of changes in batches may end before the last one", function()
    local batches = [[(function()
      local s = require "examples.strategies.batches"
      s.options.every = 500
      return s
    end)()]]
    c = cluster.start(2, { hub = config("synchronization_strategy = " .. batches) })
    tally.hubs(c)
    assert.same({ "ok" }, { c[1]:eval(START, "c", COUNT) })
    c[1]:eval [[
      phub.stop_child("h", "c1")
      phub.process.sleep(20)
      phub.stop "h"
      phub.process.sleep(700) ]]
    assert.equal(0, c[1]:logged "error", c[1].process.errors)
  end)

  it("is asked again about children that it has left here, if the hub has asked while it was busy", function()
    local later = [[(function()
      local s = { name = "later", handover = true }
      function s.init(self) self.swap = phub.strategy.migration.hot_swap { handover = true } end
      function s.handle_migration(self, hub, children, node)
        asked = (asked or 0) + 1
        for _, child in ipairs(children) do
          if not hub:process_list "local"[child.spec.id] then gone = child.spec.id end
        end
        if #children == 0 then gone = "all of them" end
        hub:ask_again()
        phub.process.sleep(100)
        if asked > 1 then self.swap:handle_migration(hub, children, node) end
      end
      return s
    end)()]]
    c = cluster.start(1, { hub = config("migration_strategy = " .. later) })
    assert.same({ "ok" }, { c[1]:eval(START, "c", COUNT) })
    c:add()
    eventually(function() return (shares(tally.running(c))[c[2].name] or 0) > COUNT // 4 end)
    c[1]:eval "phub.process.sleep(200)"
    assert.is_nil(c[1]:eval "return gone")
  end)

  it("keeps a child where it is when the migration fails, but not on a node that leaves", function()
    local bad = [[{ name = "bad", init = type, handle_migration = function() asked = true error "no way" end }]]
    c = cluster.start(1, { hub = config("migration_strategy = " .. bad) })
    assert.same({ "ok" }, { c[1]:eval(START, "c", COUNT) })
    c:add()
    eventually(function() return c[1]:eval "return asked" end)
    tally.hubs(c)
    assert.same({ [c[1].name] = COUNT }, shares(tally.running(c)))
    c[1]:stop()
    assert.is_true(c[1]:logged "hub h: bad.handle_migration has failed: .-no way; stack traceback:.-: in " > 0)
    tally.settle(c, tally.ids("c", COUNT))
  end)

  it("stops the children of the node that sees neither the other one nor the witness", function()
    local watch = "w" .. require "luv".os_getpid() .. "@127.0.0.1"
    local strategy = ([[(function()
      local witness = require "examples.strategies.witness"
      witness.options.node = %q
      return witness
    end)()]]):format(watch)
    c = cluster.start(1, { hub = config("partition_tolerance_strategy = " .. strategy) })
    assert.is_true(c[1]:eval [[return phub.is_partitioned "h"]])
    local function partitioned(value)
      eventually(function() return c[1]:eval [[return phub.is_partitioned "h"]] == value end)
    end
    local second = c:add()
    partitioned(false)
    assert.same({ "ok" }, { c[1]:eval(START, "c", COUNT) })
    local third = c:add { hub = false, node = ("{ name = %q }"):format(watch) }
    c:settle()
    second:kill()
    tally.settle(c, tally.ids("c", COUNT))
    third:kill()
    partitioned(true)
    eventually(function() return next(tally.running(c)) == nil end)
    c:add()
    partitioned(false)
    tally.settle(c, tally.ids("c", COUNT))
  end)

  it("stops no children for an answer that is neither true nor false", function()
    local strategy = [[{ name = "odd", init = type, toggle_unlock = type, toggle_lock = function() return "no" end }]]
    c = cluster.start(2, { hub = config("partition_tolerance_strategy = " .. strategy) })
    tally.hubs(c)
    assert.same({ "ok" }, { c[1]:eval(START, "c", COUNT) })
    c[2]:kill()
    eventually(function()
      return c[1]:logged 'hub h: odd.toggle_lock has failed: it returned "no" instead of true or false' > 0
    end)
    assert.is_false(c[1]:eval [[return phub.is_partitioned "h"]])
    tally.settle(c, tally.ids("c", COUNT))
  end)

  it("hears that the node whose strategy applied before has gone", function()
    local strategy = [[{ name = "least", options = { nodes = %d }, init = type, toggle_unlock = function() end,
      toggle_lock = function(self, hub) return #hub:nodes() + 1 < self.options.nodes end }]]
    local function least(n) return { hub = config("partition_tolerance_strategy = " .. strategy:format(n)) } end
    for _, former in ipairs { least(1), { hub = config "" } } do
      c = cluster.start(0)
      c:add(former)
      c:add(least(3))
      c:add(least(3))
      tally.hubs(c)
      c[1]:kill()
      eventually(function()
        return c[2]:eval [[return phub.is_partitioned "h"]] and c[3]:eval [[return phub.is_partitioned "h"]]
      end)
      c:stop()
    end
  end)

  it("that tells nodes of changes holds up none that leaves or joins while children start and stop", function()
    local strategy = [[{ name = "to_all", init = type, init_sync = type,
      propagate = function(_, hub, changes)
        for _, node in ipairs(hub:nodes()) do hub:sync_send(node, changes) end
      end,
      handle_synchronization = function(_, hub, changes) hub:sync_apply(changes) end }]]
    c = cluster.start(3, { hub = config("synchronization_strategy = " .. strategy) })
    tally.hubs(c)
    assert.same({ "ok" }, { c[1]:eval(START, "c", COUNT) })
    for _, node in ipairs { c[2], c[3] } do
      node:eval [[
        phub.process.spawn(function()
          local spec = { id = phub.node.self(), start = { "spec.support.census", "start", { "x" } } }
          while not rawget(_G, "done") do
            rounds = (rawget(_G, "rounds") or 0) + 1
            phub.start_child("h", spec, { awaitable = true }):await()
            phub.stop_child("h", spec.id, { awaitable = true }):await()
          end
        end) ]]
    end
    eventually(function() return c[2]:eval "return rounds" > 50 and c[3]:eval "return rounds" > 50 end)
    c[1]:stop()
    c:add()
    tally.hubs(c)
    for _, node in ipairs { c[2], c[3] } do node:eval "done = true" end
  end)

  it("decides how nodes hear of changes, and can do no harm", function()
    local strategy = [[{ name = "odd", sync_interval = 50, init = function(self) heard, words = 0, {} end,
      propagate = function(self, hub, changes, node, what)
        words[what] = node
        if #hub:nodes() < 2 then return end -- then the others ask for them
        for _, name in ipairs(hub:nodes()) do hub:sync_send(name, { changes, changes }) end
      end,
      init_sync = function(self, hub, nodes) -- all that there is, again and again
        for _, name in ipairs(nodes) do hub:sync_send(name, { (hub:sync_data()) }) end
      end,
      handle_synchronization = function(self, hub, data, from)
        phub.process.sleep(math.random(20))
        if data == "odd" then error "odd data" end
        heard = heard + 1
        for _, changes in ipairs(data) do assert(hub:sync_apply(changes)) end
      end }]]
    c = cluster.start(2, { hub = config("synchronization_strategy = " .. strategy) })
    tally.hubs(c)
    local kept = tally.ids("b", COUNT)
    assert.same({ "ok" }, { c[1]:eval(START, "a", COUNT) })
    c:add()
    tally.hubs(c)
    assert.same({ "ok" }, { c[2]:eval(START, "b", COUNT) })
    assert.equal("ok", c[3]:eval([[ return phub.stop_children("h", ..., { awaitable = true }):await().status ]],
      tally.ids("a", COUNT)))
    eventually(function() return c[3]:eval "return heard" > 50 end)
    tally.settle(c, kept)
    assert(tally.registries(c))
    local words = {}
    for _, node in ipairs(c) do
      for what, name in pairs(node:eval "return words") do
        words[what] = true
        assert.equal(node.name, name)
      end
    end
    assert.same({ add = true, rem = true }, words)
    assert.equal(0, c[1]:eval [[ return #hub:sync_data(hub:sync_digest()) > 200 and 1 or 0 ]])
    assert.is_true(c[1]:eval([[ return hub:sync_send(..., "odd") ]], c[2].name))
    eventually(function() return c[2]:logged "hub h: odd.handle_synchronization has failed: .-odd data; stack" > 0 end)
    assert.same({ "noconnection", "malformed" }, { c[1]:eval [[
      return select(2, hub:sync_send("nobody@1", 1)).code, select(2, hub:sync_apply "x").code ]] })
  end)
end)
