local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"

local COUNT = 12

local function where(node, id) return (node:eval([[ return (next(select(2, phub.child_lookup("h", ...)))) ]], id)) end

local function hashed_to(node, id, names)
  return node:eval([[
    local id, names = ...
    return phub.strategy.distribution.consistent_hashing:belongs_to("h", { id }, 1, names)[id][1]
  ]], id, names)
end

-- What a call of migrate_child on that node gives: true, or the error's code and reason.
local function migrate(node, ...)
  return node:eval([[
    local ok, err = phub.migrate_child("h", ...)
    return ok or err.code, err and err.reason
  ]], ...)
end

describe("a child that is moved to a chosen node", function()
  local c
  after_each(function()
    if c then c:stop() end
    c = nil
  end)

  local function start(n, strategy)
    local hub = ('{ hub_id = "h", migration_strategy = phub.strategy.migration.%s }'):format(strategy)
    c = cluster.start(n, { hub = hub }):settle()
    assert.equal("ok", c[1]:eval([[
      return phub.start_children("h", require "spec.support.counter".specs(...), { awaitable = true }):await().status
    ]], COUNT))
  end

  it("runs there with its state, and stays when others join and leave", function()
    start(2, "hot_swap { handover = true }")
    for i = 1, COUNT do
      local id = "c" .. i
      c[1]:eval([[ for _ = 1, select(2, ...) do phub.call("h", (...), "add") end ]], id, i)
      assert.is_true(migrate(c[i % 2 + 1], id, c[2].name))
      assert.equal(c[2].name, where(c[i % 2 + 1], id))
    end
    local third = c:add()
    c:settle()
    eventually(function() return third:eval [[ return not phub.is_locked "h" ]] end)
    for i = 1, COUNT do
      assert.equal(c[2].name, where(c[1], "c" .. i))
      assert.equal(i, c[1]:eval([[ return phub.call("h", ..., "get").n ]], "c" .. i))
    end
    for i = 1, COUNT do assert.is_true(migrate(third, "c" .. i)) end -- the strategy chooses again
    local names, moved = { c[1].name, c[2].name, third.name }, 0
    for i = 1, COUNT do
      local chosen = hashed_to(third, "c" .. i, names)
      eventually(function() return where(c[1], "c" .. i) == chosen end)
      if chosen ~= c[2].name then moved = moved + 1 end
    end
    assert.is_true(moved > 0)
  end)

  it("stays where it was if it cannot start there", function()
    start(2, "cold_swap()")
    local from = where(c[1], "c1")
    local to = from == c[1].name and c[2] or c[1]
    to:eval [[ require "spec.support.counter".start = function() return nil, "no room" end ]]
    assert.same({ "start_failed", "no room" }, { migrate(c[1], "c1", to.name) })
    eventually(function() return where(c[1], "c1") == from end)
    assert.equal("node_not_found", migrate(c[1], "c1", "nobody@nowhere"))
    assert.equal("no_child", migrate(c[1], "c0", to.name))
  end)
end)
