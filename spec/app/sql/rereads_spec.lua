-- Which reads a suspended run makes again, on simulated nodes.
local actor = require "phub.actor"
local scripted = require "spec.app.sql.scripted"
local testing = require "phub.testing"

local PAY = 'db:once(function(tx) tx:query "pay" end, { name = "pay" }) '
local READ = 'local rows = db:read "rates" '

-- What may follow a read, and whether the read then stays.
local FOLLOWERS = {
  { "" }, { 'db:read "other"' }, { 'db:read "typo"' }, { 'actor.changed "new"' }, { "math.random(9) actor.now()" },
  { 'db:once(function(tx) tx:query "typo" end, { name = "a" })' }, { 'actor "script"(2, { cast = true }):run ""' },
  { 'actor "script"(3):run ""' }, { "actor \"script\"(3):run \"error 'bug'\"" }, { "phub.crypto.random(8)" },
  { 'actor "script".count()' },
  { 'actor.step("mail", function() end)', stays = true }, { 'db:once(function() end, { name = "b" })', stays = true },
  { 'actor.step("mail", function() return nil, "down" end)', stays = true }, { "process.sleep(5)", stays = true },
  { 'actor.step("look", function() end, { read_only = true })', stays = true },
  { 'actor "script"(3):run "self.n = self.n + 1"', stays = true }, { "process.spawn(function() end)", stays = true },
  { 'phub.stop_child("actors", "none")', stays = true },
}

describe("a suspended run", function()
  local cluster, counts, rates

  local function start()
    if cluster then cluster:close() end
    counts, rates = {}, {}
    cluster = testing.cluster { nodes = 1, actors = "spec/app/sql/app.lua", setup = { "spec.app.sql.scripted",
      "connect" },
      sql = function(text)
        counts[text] = (counts[text] or 0) + 1
        if text == "typo" then return nil, { sqlstate = "42703" } end
        return rates
      end }
  end

  local function call(...) return cluster[1]:run(scripted.call, ...) end
  local function suspend(text) assert.matches("suspended.*bug", tostring(select(2, call(text))), 1, false, text) end
  local function why() return cluster[1]:run(scripted.why) end

  local function is_suspended()
    return cluster[1]:run(scripted.eval, 'return #require "phub.app.operator.stuck".children() > 0')
  end

  local function deploy(text)
    cluster[1]:kill()
    function cluster.options.setup()
      _G.DEPLOYED = text
      scripted.connect()
    end
    cluster[1]:start()
    cluster:sleep(40000)
  end

  before_each(start)
  after_each(function()
    cluster:close()
    cluster = nil
  end)

  it("reads again unless something has acted after the read, and repeats no effect", function()
    math.randomseed((require "spec.support.seed"))
    for _, first in ipairs(FOLLOWERS) do
      for _, second in ipairs { FOLLOWERS[1], FOLLOWERS[math.random(#FOLLOWERS)] } do
        start()
        local text = ('%s %s %s assert(rows[1], "bug")'):format(PAY .. READ, first[1], second[1])
        suspend(text)
        rates = { {} }
        cluster:sleep(2000)
        local stays = first.stays or second.stays or false
        assert.same({ 1, stays and 1 or 2, stays }, { counts.pay, counts.rates, is_suspended() }, text)
      end
    end
  end)

  it("finds again", function()
    suspend(PAY .. 'assert(actor "script".find { where = { { "n", "=", 7 } } }[1], "bug")')
    call("self.n = 7", 2)
    cluster:sleep(5000)
    assert.is_false(is_suspended())
  end)

  it("shows its reads, and completes after a deploy that changes or removes them", function()
    for _, fix in ipairs { 'db:read "fixed"', "", 'assert(db:read(actor.changed "fix" and "fixed" or "typo"))' } do
      start()
      suspend(PAY .. READ .. 'assert(db:read "typo", "bug")')
      assert.matches("sql.read..: 0 rows", why())
      deploy(PAY .. fix)
      assert.same({ false, 1 }, { is_suspended(), counts.pay })
    end
  end)

  it("keeps a read before a spawn, also if later code raises in front of that spawn", function()
    suspend(PAY .. READ .. 'process.spawn(function() end) error "bug"')
    deploy(PAY .. READ .. 'error "bug"')
    assert.equal(1, counts.rates)
  end)

  it("forgets nothing in a restart, a divergence, or an error before the journal's end", function()
    call(PAY .. READ .. 'db:read "other" phub.future.new():await(1e6)', 1, { timeout = 1000 })
    for _, text in ipairs { 'db:read "fixed"', READ .. 'error "bug"' } do
      deploy(PAY .. text)
      assert.is_true(is_suspended())
    end
    deploy(PAY .. READ .. 'db:read "other"')
    assert.is_false(is_suspended())
    assert.same({ pay = 1, rates = 1, other = 1 }, counts)
  end)

  it("takes any read for a last one without an outcome, and records the new one", function()
    call(PAY .. 'db:read "typo" phub.future.new():await(1e6)', 1, { timeout = 1000 })
    deploy(PAY .. READ .. "process.sleep(60000)")
    deploy(PAY .. READ .. "process.sleep(60000)")
    assert.not_matches("differs", cluster:log())
    assert.same({ pay = 1, typo = 1, rates = 1 }, counts)
  end)

  it("recovers as a task that needs fewer reads than before", function()
    cluster[1]:run(function()
      actor "script"(1):begin(PAY ..
        'for _ = 1, 9 do if db:read "rates"[1] then return process.sleep(1e7) end end error "bug"')
    end)
    cluster:sleep(5000)
    assert.is_true(is_suspended())
    rates = { {} }
    cluster:sleep(10000)
    assert.is_false(is_suspended())
  end)
end)
