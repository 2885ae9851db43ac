-- The actor of the demo's first act, as in README.md.
local actor = require "phub.actor"
local Wallet = actor("wallet", { state = { balance = 0 }, public = { add = "amount: integer" } })

---@param amount integer
---@return integer? balance
---@return string? refusal
function Wallet:add(amount)
  if self.balance + amount < 0 then return nil, "no_funds" end
  self.balance = self.balance + amount
  return self.balance
end
