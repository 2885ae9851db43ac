-- update_children beside the application layer.
local once = require "spec.support.once"
local phub = require "phub"
local testing = require "phub.testing"

local function set_shutdown(id)
  return phub.update_children("h", id, function(child) child.spec.shutdown = 1234 end)
end

describe("an update", function()
  it("is refused in a callback of an exactly_once child", function()
    local c <close> = once.placed(function(callbacks)
      function callbacks.update(_, id) return select(2, set_shutdown(id)).code end
    end)
    assert.equal("not_supported", c:call("a", "update", "b"))
    assert.is_nil(c[1]:run(phub.child_lookup, "h", "b").shutdown)
  end)

  it("lets a call to an exactly_once child take effect once", function()
    local c <close> = once.placed()
    c:cast("a", "add", 1, 500)
    c:sleep(100)
    assert.equal(1, c[1]:run(set_shutdown, "a").changed)
    assert.equal(11, c:call("a", "add", 10))
    local _, err = c[1]:run(phub.update_children, "h", "a", function(child) child.spec.exactly_once = nil end)
    assert.same({ "invalid_child_spec", true }, { err.code, err.restored })
  end)

  it("gives metadata to actors, awake or asleep", function()
    local folders = require "spec.support.folders"
    finally(folders.remove)
    local path = folders.new() .. "/tally.lua"
    local file = assert(io.open(path, "w"))
    file:write [[
      local Tally = require "phub.actor"("tally", { state = { n = 0 }, sleep_after = 1000 })
      function Tally:add() self.n = self.n + 1 return self.n end ]]
    file:close()
    local cluster <close> = testing.cluster { actors = path }
    local function add(id) return require "phub.actor" "tally"(id):add() end
    cluster[1]:run(add, "sleeper")
    cluster:sleep(5000)
    cluster[1]:run(add, "awake")
    local function tag(child) child.metadata.tag = "acme" end
    assert.equal(2, cluster[2]:run(phub.update_children, "actors", { prefix = "tally:" }, tag).changed)
    assert.same({ 2, 2 }, { cluster[3]:run(add, "sleeper"), cluster[3]:run(add, "awake") })
    cluster:sleep(5000)
    local page = cluster[3]:run(phub.children, "actors", { tag = "acme" })
    assert.same({ "asleep", "asleep" }, { page[1].waiting, page[2].waiting })
  end)
end)

it("an actor type has no `requires`", function()
  assert.error_matches(function() require "phub.actor"("pinned", { requires = { group = "eu" } }) end,
    'unknown option "requires"', 1, true)
end)
