-- Actors with states of any size.
local Cart = require "phub.actor"("cart", { state = { n = 0 }, sleep_after = 3600000 })

function Cart:add()
  self.n = self.n + 1
  return self.n
end

function Cart:fill(bytes) self.text = ("x"):rep(bytes) end

function Cart:size() return #(self.text or "") end

function Cart.where() return require "phub".node.self() end
