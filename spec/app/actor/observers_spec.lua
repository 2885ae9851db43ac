-- What observers see of methods.
local testing = require "phub.testing"

local function start()
  local cluster = testing.cluster { nodes = 1, actors = "spec/app/support/observed.lua" }
  cluster[1]:run(function()
    _G.seen = {}
    require "phub.app.actor.observe.observers".add {
      began = function(call) call.has_begun = true end,
      ended = function(call)
        if call.is_hidden or not call.has_begun then return end
        table.insert(_G.seen, ("%s %s %s: %s %s"):format(call.kind, call.id, call.method, call.outcome,
          tostring(call.reason or call.result):match "[^:]*$"))
      end,
    }
  end)
  return cluster
end

-- What is seen of one call and its consequences.
local function observe(cluster, id, method, ...)
  cluster[1]:run(function(...)
    local target = require "phub.actor"(id:match "^%a+")(id:match ":(.*)", { timeout = 100 })
    _G.seen = {}
    target[method](target, ...)
  end, ...)
  cluster:sleep(200)
  return cluster[1]:run(function() return _G.seen end)
end

describe("an observer of actors", function()
  it("sees each call, cast, timer, task and reader once", function()
    local cluster <close> = start()
    assert.same({ "read account:a get: ok 0" }, observe(cluster, "account:a", "get"))
    assert.same({ "call account:a add: ok 1", "call shop:s bill: ok 1" }, observe(cluster, "shop:s", "bill", "a", 1))
    assert.same({ "call shop:s tip: ok true", "cast account:a add: ok 3" }, observe(cluster, "shop:s", "tip", "a", 2))
    assert.same({ "call account:a later: ok true", "timer account:a add: ok 6" },
      observe(cluster, "account:a", "later", 10, 3))
    assert.same({ "call account:a collect: ok true", "call account:a add: ok 10", "task account:a fetch: ok 10" },
      observe(cluster, "account:a", "collect", 4))
    assert.same({ "read account:a get: ok 10" }, observe(cluster, "account:a", "get"))
    assert.same({ "call account:a close: ok true" }, observe(cluster, "account:a", "close"))
  end)

  it("is not needed for methods to be counted", function()
    local cluster <close> = testing.cluster { nodes = 1, actors = "spec/app/support/actors.lua" }
    local counts = cluster[1]:run(function()
      local puppet, counts = require "phub.actor" "puppet" "p", {}
      local Puppet = require "phub.actor" "puppet"
      function Puppet.try(_, how)
        if how == "return" then return nil, "no" end
        if how == "raise" then _G.assert(Puppet "other":try "return") end
        if how == "fail" then error "as planned" end
      end
      for _, how in ipairs { "ok", "ok", "return", "raise", "fail" } do puppet:try(how) end
      for name in ("one two"):gmatch "%a+" do require "phub".call("actors", "puppet:p", { name, n = 1 }) end
      for _, method in ipairs(require "phub.app.operator.metrics".methods) do
        counts[method.method] = method.outcomes
      end
      return counts
    end)
    assert.same({ ok = 2, refused = 3, failed = 1, suspended = 0 }, counts.try)
    assert.same({ ok = 0, refused = 0, failed = 2, suspended = 0 }, counts["?"])
  end)

  it("sees refusals, failures and suspensions", function()
    local cluster <close> = start()
    assert.same({ "call account:a refuse: refused no_funds" }, observe(cluster, "account:a", "refuse"))
    assert.same({ "call account:a insist: refused no_funds" }, observe(cluster, "account:a", "insist"))
    assert.same({ "call account:a fail: failed as planned" }, observe(cluster, "account:a", "fail"))
    assert.same({ "read account:a check: failed  a broken reader" }, observe(cluster, "account:a", "check"))
    assert.same({ "call account:a hang: suspended after an effect" }, observe(cluster, "account:a", "hang"))
  end)
end)
