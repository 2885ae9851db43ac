-- The actors of spec/app/bench/served.lua and spec/app/bench/steady.
local actor = require "phub.actor"

local PUBLIC = { add = "amount: integer", audit = "least: integer, most: integer" }

local Account = actor("account", {
  state = { n = 0 },
  public = PUBLIC,
  view = function(self) return { n = self.n } end,
  allow = function() return true end,
})

function Account:add(amount)
  self.n = self.n + amount
  return self.n
end

function Account:audit(least, most)
  if self.n < least or self.n > most then return nil, "wrong_balance", { actor.name(), self.n, least } end
end

local Sleeper = actor("sleeper", { state = { n = 0 }, public = PUBLIC, reads = { "audit" }, sleep_after = 1000 })
Sleeper.add = Account.add
Sleeper.audit = Account.audit

local items = {}
for i = 1, 100 do items[i] = { id = i, name = "item" .. i, price = i } end

for name, rest in pairs { text = ("x"):rep(1024), tables = items } do
  local Type = actor(name, { state = { n = 0, rest = rest }, public = { add = "amount: integer" } })
  function Type:add(amount)
    self.n = self.n + amount
    return self.n
  end
end

local Order = actor("order", {
  state = { is_paid = false },
  public = { place = "stock: string, wallet: string" },
  sleep_after = 1000,
})

function Order:place(stock, wallet)
  assert(Account(stock):add(1))
  assert(Account(wallet):add(1))
  self.is_paid = true
  return true
end
