-- The option `defaults` of a type.
local actor = require "phub.actor"
local checked = require "spec.app.support.checked"
local gateway = require "spec.app.support.gateway"
local testing = require "phub.testing"

local function release(options)
  return checked.program(([[
    local User = actor("user", { %s reads = { "peek" }, history = 5, sleep_after = 1000,
      view = function(self) return self end })
    function User:set(field, value) self[field] = value end
    function User:tag(tag) table.insert(self.tags, tag) end
    function User:get() return self end
    function User:peek() return self end
    function User:read_and_raise(other) User(other):get() error "on purpose" end
  ]]):format(options))
end

local OLD = "state = { n = 1 },"
local NEW = 'state = { n = 1, plan = "trial" }, defaults = { tags = {}, plan = "free", is_vip = false },'
local FILLED = { n = 1, tags = {}, plan = "free", is_vip = false }

local function count_stored(wanted)
  local query = require "phub.app.find.query"
  local plan = query.counting((assert(query.plan("user", { where = { { "plan", "=", wanted } } }))))
  plan.is_stored = true
  return (assert(require "phub.app.find".execute(plan, 1000)))
end

describe("the defaults of a type", function()
  after_each(gateway.finish)

  local function upgraded_cluster()
    local cluster = testing.cluster { actors = release(OLD), rehearse = true }
    cluster[1]:run(function()
      for _, name in ipairs { "ann", "bob" } do assert(actor "user"(name):set("n", 1)) end
    end)
    cluster:sleep(3000)
    cluster:deploy(release(NEW))
    return cluster
  end

  it("reach the views, readers and methods of old actors, each with its own copy, and survive a rollback", function()
    local cluster <close> = upgraded_cluster()
    assert.same(FILLED, cluster[1]:request { path = "/user/ann", backend = true }.json)
    cluster[1]:run(function()
      local User = actor "user"
      assert.same(FILLED, User("ann"):peek())
      assert.same({ 2, 0 }, { User.count { where = { { "plan", "=", "free" } } }, count_stored "free" })
      assert(User("ann"):tag "a")
      assert.same({ 2, 1 }, { User.count { where = { { "plan", "=", "free" } } }, count_stored "free" })
      assert.same(FILLED, User("bob"):get())
      assert.same({ n = 1, tags = {}, plan = "trial", is_vip = false }, User("new"):peek())
    end)
    cluster:deploy(release(OLD))
    assert.same({ "a" }, cluster[1]:run(function() return actor "user" "ann":get().tags end))
  end)

  it("return after nil in a cast, also for find, but not after false", function()
    local cluster <close> = upgraded_cluster()
    cluster[1]:run(function()
      local User = actor "user"
      assert(User("ann"):set("plan", false))
      assert.is_false(User("ann"):get().plan)
      assert.equal(1, User.count { where = { { "plan", "=", "free" } } })
      assert(User("ann", { cast = true }):set("plan", nil))
      assert(User("ann"):set("n", 1))
      assert.same({ 2, 1 }, { User.count { where = { { "plan", "=", "free" } } }, count_stored "free" })
      assert.equal("free", User("ann"):get().plan)
    end)
  end)

  it("are no effect of the call that stores them", function()
    local cluster <close> = upgraded_cluster()
    cluster[1]:run(function()
      for _, other in ipairs { "bob", "bob", "new" } do
        assert.is_true(select(2, actor "user" "ann":read_and_raise(other)).rolled_back)
      end
    end)
    assert.same({}, cluster:history "user:bob")
  end)

  it("must be values that can be saved, under names that are no methods", function()
    for options, message in pairs {
      ["defaults = 5,"] = "option defaults",
      ["defaults = { 'tags' },"] = "option defaults: values by the names of their fields expected",
      ["defaults = { f = print },"] = "the defaults cannot be saved",
      ["defaults = { tag = 1 },"] = "tag is both a field and a method",
    } do
      assert.error_matches(function() testing.cluster { actors = release(options), nodes = 1 } end, message)
    end
  end)
end)
