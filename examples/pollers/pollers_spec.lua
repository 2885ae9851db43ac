-- Tests the service on simulated nodes. Run with: busted --lua=lua5.4 examples/pollers/pollers_spec.lua
---@diagnostic disable: undefined-field  -- busted extends `assert`
package.path = "examples/pollers/?.lua;" .. package.path
local phub = require "phub"
local testing = require "phub.testing"

local FEEDS = 20
local EU, US = { group = "eu" }, { group = "us" }

-- Calls a function of tenants.lua on the first node.
local function admin(cluster, name, ...)
  return cluster[1]:run(function(...) return require "tenants"[name](...) end, ...)
end

-- The tenant acme runs in the group eu, and globex in the group us.
local function start()
  local cluster = testing.cluster { nodes = 4, labels = { EU, EU, US, US }, setup = function() require "service" end }
  assert.equal(FEEDS + 1, admin(cluster, "add", "acme", "eu", FEEDS))
  assert.equal(FEEDS + 1, admin(cluster, "add", "globex", "us", FEEDS))
  cluster:sleep(3000)
  return cluster
end

-- How many of the tenant's children run in each group.
local function count_by_group(cluster, tenant)
  return cluster[1]:run(function()
    local counts, labels = {}, phub.labels "pollers"
    for _, child in ipairs(assert(phub.children("pollers", { tag = tenant }))) do
      local group = labels[next(child.instances)].group
      counts[group] = (counts[group] or 0) + 1
    end
    return counts
  end)
end

local function totals(cluster, tenant) return cluster[1]:run(phub.call, "pollers", tenant .. "/total", "totals") end

local function items_per_second(cluster, tenant)
  cluster:sleep(1000) -- until each poller has used its interval once
  local before = admin(cluster, "total", tenant)
  cluster:sleep(5000)
  return (admin(cluster, "total", tenant) - before) / 5
end

describe("a tenant", function()
  it("runs only in its group, and needs one that exists", function()
    local cluster <close> = start()
    assert.same({ eu = FEEDS + 1 }, count_by_group(cluster, "acme"))
    assert.same({ us = FEEDS + 1 }, count_by_group(cluster, "globex"))
    assert.equal("invalid_placement", select(2, admin(cluster, "move", "acme", "asia")).code)
  end)

  it("gets another interval without a repeated poll", function()
    local cluster <close> = start()
    assert.equal(FEEDS, admin(cluster, "set_interval", "acme", 200))
    assert.near(5 * FEEDS, items_per_second(cluster, "acme"), FEEDS / 2)
    assert.near(FEEDS, items_per_second(cluster, "globex"), FEEDS / 2)
    assert.equal(0, totals(cluster, "acme").repeated_polls)
    assert.equal(0, admin(cluster, "set_interval", "acme", 200))
  end)

  it("keeps its interval if pollers cannot start with the new one", function()
    local cluster <close> = start()
    local _, err = admin(cluster, "set_interval", "acme", -1)
    assert.same({ "timeout", 0, true }, { err.code, err.changed, err.restored })
    assert.near(FEEDS, items_per_second(cluster, "acme"), FEEDS / 2)
    assert.equal(0, totals(cluster, "acme").repeated_polls)
  end)

  it("moves to another group with its total and its cursors", function()
    local cluster <close> = start()
    local before = admin(cluster, "total", "acme")
    assert.equal(FEEDS + 1, admin(cluster, "move", "acme", "us"))
    assert.same({ us = FEEDS + 1 }, count_by_group(cluster, "acme"))
    cluster:sleep(2000)
    assert.is_true(admin(cluster, "total", "acme") > before)
    assert.equal(0, totals(cluster, "acme").repeated_polls)
  end)

  it("keeps its total when the aggregator's node crashes", function()
    local cluster <close> = start()
    local before = admin(cluster, "total", "globex")
    local name = next(select(2, cluster[1]:run(phub.child_lookup, "pollers", "globex/total")) --[[@as table]])
    cluster[name == cluster[3].name and 3 or 4]:kill()
    cluster:sleep(20000)
    assert.same({ us = FEEDS + 1 }, count_by_group(cluster, "globex"))
    assert.is_true(admin(cluster, "total", "globex") > before + 5 * FEEDS)
  end)

  it("is removed with its total, and the others stay", function()
    local cluster <close> = start()
    assert.equal(FEEDS + 1, admin(cluster, "remove", "acme"))
    assert.same({}, count_by_group(cluster, "acme"))
    assert.same({ us = FEEDS + 1 }, count_by_group(cluster, "globex"))
    assert.equal(1, admin(cluster, "add", "acme", "eu", 0))
    assert.equal(0, admin(cluster, "total", "acme"))
  end)
end)
