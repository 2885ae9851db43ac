-- The actors of spec/bench/served.lua and spec/bench/steady.
local actor = require "phub.actor"

local Account = actor("account", {
  state = { n = 0 },
  public = { add = "amount: integer" },
  view = function(self) return { n = self.n } end,
  allow = function() return true end,
})

function Account:add(amount)
  self.n = self.n + amount
  return self.n
end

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
