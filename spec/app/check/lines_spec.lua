-- `phub check` names the lines that raise an error when they run, and no others.
-- skip: thread valgrind (runs the command)
local checked = require "spec.app.support.checked"
local folders = require "spec.support.folders"
local testing = require "phub.testing"

local APP = [==[
local phub, Shop = require "phub", actor("shop", { reads = { "peek" }, defaults = { coupon = 10, is_vip = false } })
local URL = "https://mail.test/"
function Shop:follow()
  --[[ end end ]] local text = "end \" end" .. [=[ topic.subscribe "a" ]=]
  phub.topic.subscribe(text) -- raises
end
function Shop:bill()
  if self.a then self.b = 1 elseif self.b then self.c = 2 else
    return phub.gen_server.get_state "tariff" -- raises
  end
  return actor.step("read", function() return phub.gen_server.get_state "tariff", phub.topic.subscribe "a" end)
end
function Shop:peek() return phub.gen_server.get_state "tariff" end
function Shop.tasks.pay()
  phub.topic.subscribe "a"
  require "phub.gen_server".get_state "tariff" -- raises
end
function Shop:close()
  actor.task "pay" -- raises
  if self.is_empty then actor.delete() end
end
function Shop:close_or_pay()
  if self.is_empty then return actor.delete() end
  if self.is_due then actor.task "pay" else actor.delete() end
end
function Shop:close_unpaid()
  actor.cancel_task(actor.task "pay")
  actor.delete()
end
function Shop:mail(headers)
  http.request { url = URL, body = "" }
  process.spawn(function()
    http.request { url = URL, json = { method = "GET" } } -- raises
    http.request({ url = URL, method = "PATCH" }) -- raises
    http.request { url = URL }
    http.request { url = URL, method = "PUT", body = "" }
    http.request { url = URL, body = "", headers = { ["Idempotency-Key"] = "k" } }
    http.request { url = URL, body = "", headers = headers }
  end)
  actor.step("mail", function() process.spawn(function() http.request { url = URL, body = "" } end) end)
end
function Shop:redeem()
  self.is_vip = nil
  self.note = nil
  self.coupon = nil -- raises
end
function Shop:plan(is_late)
  actor.every({ cron = "0 9 * * *" }, "bill")
  actor.every({ cron = "0 17 * * *" }, "bill") -- raises
  actor.every(1000, "bill", 1)
  actor.every(1000, "bill", 1)
  if is_late then actor.every(2000, "mail") else actor.every(3000, "mail") end
end
function Shop:pay_all()
  local bills = actor.rows "bills":list()
  for _, bill in ipairs(bills) do
    if bill.amount == 0 then return end
    bill.is_paid = true -- raises
  end
end
function Shop:pay_and_put()
  local bills, keys = actor.rows "bills":list()
  for i, bill in ipairs(bills) do
    bill.is_paid = true
    actor.rows "bills":put(keys[i], bill)
  end
end
function Shop:show()
  local bills = actor.rows "bills":list()
  for _, bill in ipairs(bills) do bill.card = nil end
  return bills
end
function Shop:buy()
  self.credit = self.credit - 1
  local ok, err = Shop "other":bill()
  if not ok then return nil, err end -- raises
end
function Shop:buy_later()
  local ok, err = Shop "other":bill()
  if not ok then return nil, err end
  self.credit = self.credit - 1
end
local function charge(fn)
  phub.gen_server.step(os.time)
  phub.gen_server.step("charge", fn)
  phub.gen_server.step(fn) -- raises
  phub.gen_server.step(function(key) end) -- raises
end
]==]

describe("phub check", function()
  local backup
  setup(function()
    local cluster <close> = testing.cluster { actors = checked.program 'actor("shop", {})', nodes = 1 }
    backup = checked.backup(cluster)
  end)
  teardown(folders.remove)

  it("warns of each line that it can see raising an error", function()
    local expected, found, number = {}, {}, 0
    for line in APP:gmatch "(.-)\n" do
      number = number + 1
      if line:find "%-%- raises$" then table.insert(expected, number) end
    end
    for _, finding in ipairs(checked.report(checked.program(APP), backup).warnings) do
      table.insert(found, tonumber(finding.place:match "%d+$"))
    end
    table.sort(found)
    assert.same(expected, found)
  end)

  it("warns of each where that is a map or is empty, and shows the list", function()
    local found = {}
    for _, finding in ipairs(checked.report(checked.program [[
      local Shop = actor("shop", { lists = { mine = { query = function(user, params)
        return { where = { owner = user.sub, price = { from = f { a = 1 }, below = params.below } } }
      end } } })
      function Shop:search(city)
        local where = {}
        where.city = city
        if where.city == "where = { a = 1 }" then return Shop.count { where = {} } end
        return Shop.find { where = { { "city", "=", city, optional = true } } }
      end ]], backup).warnings) do
      found[tonumber(finding.place:match "%d+$")] = finding.advice:match "^(.-)%. A" or finding.advice
    end
    assert.same({
      [2] = 'Write where = { { "owner", "=", ... }, { "price", ">=", ... }, { "price", "<", ... } }',
      [6] = 'Write where = { { "city", "=", ... } }',
      [7] = "Leave where out.",
    }, found)
  end)

  it("names the line at which a view calls an actor", function()
    local APP_WITH_VIEW = [[
      local Price = actor("price", {})
      function Price:get() return 1 end
      local Cart = actor("cart", { view = function()
        return Price "tea":get() or 0
      end })
      function Cart:open() end ]]
    local cluster <close> = testing.cluster { actors = checked.program(APP_WITH_VIEW), nodes = 1 }
    cluster[1]:run(function() assert(require "phub.actor" "cart" "ann":open()) end)
    local warning = checked.report(checked.program(APP_WITH_VIEW), checked.backup(cluster)).warnings[1]
    assert.matches("app.lua:4$", warning.place)
    assert.matches("fails in a watch", warning.text)
  end)

  it("names a method whose signature has another order", function()
    local code, _, errors = checked.run { "--from", backup, checked.program [[
      local Bank = actor("bank", { public = { move = "to: name, from: name" } })
      function Bank:move(from, to) end ]] }
    assert.equal(1, code)
    assert.matches("app.lua:2: to is parameter 2 of bank:move", errors)
  end)
end)
