-- Actor types for specs. `Puppet(name):act(script, ...)` runs a function of `scripts` as a method.
local actor = require "phub.actor"

local actors = { scripts = {} }

local Wallet = actor("wallet", { state = { balance = 0 }, sleep_after = 5000, public = { label = "text: string" } })
function Wallet:deposit(amount) self.balance = self.balance + amount end
function Wallet:charge(amount)
  if amount > self.balance then return nil, "no_funds", { missing = amount - self.balance } end
  self.balance = self.balance - amount
end
function Wallet:get() return self.balance end
function Wallet.label(_, text) return type(text) end

local Puppet = actor("puppet", { state = { log = {} }, sleep_after = 5000 })
function Puppet:act(script, ...) return actors.scripts[script](self, ...) end
function Puppet:note(...) table.insert(self.log, table.pack(...)) end
function Puppet:get() return self end

return actors
