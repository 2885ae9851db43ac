-- Ambiguous code fails a call from outside, and is logged wherever an error could suspend an actor.
local checked = require "spec.app.support.checked"
local actor = require "phub.actor"
local folders = require "spec.support.folders"
local testing = require "phub.testing"

local APP = [[
local gen_server, json = require "phub.gen_server", require "phub.json"
local Stock = actor("stock", {})
function Stock.take() return nil, "sold_out" end
local Cart = actor("cart", { state = { runs = 0 }, defaults = { coupon = 10, is_vip = false }, reads = { "get" },
  rows = { bills = {}, archive = {} }, OPTIONS })
local function bills() return actor.rows "bills" end
function Cart:act()
  BODY
end
function Cart:open() for key = 1, 3 do bills():put(key, { amount = key }) end end
function Cart:count() self.runs = self.runs + 1 end
function Cart:get() return self.runs end
function Cart.tick() end
function Cart:call() self:count() return self:act() end
function Cart:effect() actor.step("pay", function() end) return self:call() end
function Cart:timer() actor.after(0, "call") end
function Cart:cast() Cart("c", { cast = true }):call() end
function Cart:task() actor.task "work" end
local function check(_, err) assert(not err or err.code == "refused", err) end
function Cart.tasks.work(cart) check(cart:call()) end
function Stock.method() check(Cart "c":call()) end
function Stock.step() actor.step("ask", function(key) check(Cart("c", { key = key }):call()) end) end
]]
local LINE = "app.lua:%d+: "

local function program(body, options)
  return checked.program((APP:gsub("%u%u%u%u+", { BODY = body, OPTIONS = options or "" })))
end

local function call(cluster, type_name, method, name)
  return cluster[1]:run(function()
    local target = actor(type_name)(name or "c")
    return target[method](target)
  end)
end

local function start(body, setup)
  local cluster = testing.cluster { nodes = 1, actors = program(body), rehearse = true, setup = setup }
  assert(call(cluster, "cart", "open"))
  return cluster
end

local function count_warnings(cluster) return select(2, cluster:log():gsub(" warn: [^\n]*" .. LINE, "")) end

after_each(folders.remove)

local AMBIGUOUS = {
  ["a change of a listed row"] = { 'bills():list()[2].is_paid = true', "changes a row of bills.*put%(key, row%)" },
  ["an error that is passed on after a change"] = { 'return Stock "lamp":take()', "changes self.*assert.*err.reason" },
  ["a default that is cleared"] = { "self.coupon = nil", "sets self.coupon to nil.*write false" },
  ["a second schedule"] = { 'actor.every(60000, "tick") actor.every({ cron = "0 9 * * *" }, "tick")',
    "schedule of tick replaces.*actor.cancel" },
  ["a step without a name"] = { "gen_server.step(function() end)", 'no name.*gen_server.step%("name", fn%)' },
}

for title, case in pairs(AMBIGUOUS) do
  local body, message = case[1], LINE .. ".*" .. case[2]

  describe(title, function()
    it("fails a call from outside, which is rolled back", function()
      local cluster <close> = start(body)
      local _, err = call(cluster, "cart", "call")
      assert.is_true(err.rolled_back)
      assert.matches(message, tostring(err))
      assert.equal(0, call(cluster, "cart", "get"))
    end)

    for way, type_name in pairs { effect = "cart", timer = "cart", cast = "cart", task = "cart", method = "stock",
      step = "stock" } do
      it("is logged once, and commits, by way of: " .. way, function()
        local cluster <close> = start(body)
        for runs = 1, 2 do
          call(cluster, type_name, way, type_name == "stock" and "s" or "c")
          cluster:sleep(1000)
          assert.equal(runs, call(cluster, "cart", "get"))
        end
        assert.matches(message, cluster:log())
        assert.equal(1, count_warnings(cluster))
        assert.not_matches("suspended", cluster:log())
      end)
    end

    it("is only logged while a member runs 0.10.0", function()
      local cluster <close> = start(body, function()
        require "phub.internal.release".expects_members_before = function(_, since) return since == 11 end
      end)
      call(cluster, "cart", "call")
      assert.same({ 1, 1 }, { call(cluster, "cart", "get"), count_warnings(cluster) })
    end)
  end)
end

describe("a call from outside", function()
  for title, body in pairs {
    ["catches the error for a step"] = 'pcall(gen_server.step, function() end) actor.step("pay", function() end)',
    ["catches the error for a schedule"] = 'actor.every(1000, "tick") pcall(actor.every, 2000, "tick")',
    ["lists again after its change"] = "bills():list()[1].is_paid = true bills():list()",
    ["changes a row of its second list"] = "bills():list() bills():list()[1].is_paid = true",
    ["changes a row that it has appended"] = "bills():append {} bills():list()[4].is_paid = true",
    ["writes only another row"] = "table.remove((bills():list())).is_paid = true bills():put(1, {})",
    ["passes an error on with false"] = 'return false, select(2, Stock "lamp":take())',
    ["passes an error of actor.all on"] = 'return nil, select(2, actor.all { { Stock "lamp", "take" } })[1]',
  } do
    it("fails if it " .. title, function()
      local cluster <close> = start(body)
      assert.is_true(select(2, call(cluster, "cart", "call")).rolled_back)
    end)
  end

  for title, body in pairs {
    ["puts the row"] = "local row = bills():list()[1] row.is_paid = true bills():put(1, row)",
    ["puts the row elsewhere"] = 'local row = bills():list()[1] row.is_old = true actor.rows "archive":append(row)',
    ["deletes the row"] = "bills():list()[1].is_paid = true bills():delete(1)",
    ["clears the rows"] = "bills():list()[1].is_paid = true bills():clear()",
    ["changes the row through get"] = "bills():list() bills():get(1).is_paid = true bills():list()",
    ["returns a table"] = "local rows = bills():list() rows[1].amount = nil return rows",
    ["sorts the list"] = "table.sort(bills():list(), function(a, b) return a.amount > b.amount end)",
    ["returns the reason"] = 'return nil, select(2, Stock "lamp":take()).reason',
    ["has undone its change"] = 'self.runs = 0 return Stock "lamp":take()',
    ["returns another error"] = 'return json.decode "{"',
    ["clears with false"] = "self.coupon = false",
    ["clears a field whose default is false"] = "self.is_vip = nil",
    ["repeats a schedule"] = 'actor.every(1000, "tick") actor.every(1000, "tick")',
    ["cancels a schedule first"] = 'actor.every(1000, "tick") actor.cancel "tick" actor.every(2000, "tick")',
    ["gives a schedule an argument"] = 'actor.every(1000, "tick") actor.every(2000, "tick", 2)',
    ["replaces the schedule of an earlier run"] = 'actor.every(1000 * self.runs, "tick")',
    ["replaces single timers"] = 'actor.after(1, "tick") actor.after(2, "tick") actor.at(0, "tick")',
    ["reads the time in steps"] = "gen_server.step(os.time) gen_server.step(os.date) gen_server.step(math.random)",
  } do
    it("passes if it " .. title, function()
      local cluster <close> = start(body)
      for _ = 1, 2 do
        assert(call(cluster, "cart", "open"))
        assert.is_nil((select(2, call(cluster, "cart", "call")) or {}).rolled_back)
      end
      assert.equal(0, count_warnings(cluster))
    end)
  end

  it("may pass an error on, and list rows, in a new actor and after a migration or new defaults", function()
    local body = 'bills():list() return Stock "lamp":take()'
    local cluster <close> = start(body)
    assert.equal("sold_out", select(2, call(cluster, "cart", "act", "new")).reason)
    cluster:deploy(program(body, "defaults = { plan = 1 }"))
    assert.equal("sold_out", select(2, call(cluster, "cart", "act")).reason)
    cluster:deploy(program(body, [[state_version = 2, migrate_state = function(state) state.at = actor.now() end,
      migrate_row = function(_, row) row.cents = 100 * row.amount end]]))
    assert.equal("sold_out", select(2, call(cluster, "cart", "act")).reason)
    assert.equal(0, count_warnings(cluster))
  end)
end)

it("a deploy that adds ambiguous code before a recorded effect does not suspend the run", function()
  local body = 'actor.step("pay", function() end) require "phub.process".sleep(60000)'
  local cluster <close> = start(body)
  assert.equal("timeout", select(2, call(cluster, "cart", "call")).code)
  cluster:deploy(program(AMBIGUOUS["a second schedule"][1] .. body))
  cluster:sleep(120000)
  assert.same({ 1, 1 }, { call(cluster, "cart", "get"), count_warnings(cluster) })
end)
