-- A mock of the shop's payment provider. Like a real one, its gateway runs a request once for each Idempotency-Key.
--
--   phub serve examples/shop/bank.lua --name bank --http 127.0.0.1:8090 --trust-local
local actor = require "phub.actor"

local Account = actor("account", {
  state = { balance = 0 },
  public = { collect = "card: string, amount: integer, reference: string" },
  view = function(self) return self end,
})

function Account:collect(card, amount, reference)
  if card == "stolen" then return nil, "declined" end
  self.balance, self.last_reference = self.balance + amount, reference
end
