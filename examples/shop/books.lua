-- Customers for the shop's tests, and the audit of its books. These functions run on a node.
local phub = require "phub"
local shop = require "shop"

local books = {}

local CUSTOMERS, ITEMS, DEPOSIT = 4, 3, 25

-- Repeats a call until it has a reply, as an HTTP client would.
local function insist(kind, name, request, key)
  while true do
    local reply, err = phub.call(shop.HUB, shop.spec(kind, tostring(name)), request, { key = key })
    if reply then return reply end
    assert(err and err.code == "timeout", err)
  end
end

--- Visit number n: the item is restocked, and a customer pays in and orders. Every fourth order is left to expire.
---@param n integer
function books.visit(n)
  local customer, item = tostring(n % CUSTOMERS), tostring(n % ITEMS)
  insist("stock", item, { op = "add", quantity = 2 }, "add " .. n)
  insist("wallet", customer, { op = "deposit", amount = DEPOSIT }, "deposit " .. n)
  local order = insist("order", n, { op = "place", customer = customer, item = item, quantity = 2 }, "place")
  assert(order.status == "held", order.refused)
  if n // CUSTOMERS % 4 ~= 0 then insist("order", n, { op = "pay" }, "pay") end
end

--- The differences between what the children have and what these visits should have left, once no hold is open.
---@param visits integer
---@return { money: integer, goods: integer, sold: integer, held: integer, open: integer } differences  all 0 if exact
---@return integer paid  orders
function books.audit(visits)
  local wrong, paid = { money = -visits * DEPOSIT, goods = -2 * visits, sold = 0, held = 0, open = 0 }, 0
  for n = 1, visits do
    local order = insist("order", n, { op = "get" })
    if order.status == "paid" then
      paid, wrong.money, wrong.sold = paid + 1, wrong.money + order.quantity * shop.PRICE, wrong.sold - order.quantity
    elseif order.status ~= "expired" then
      wrong.open = wrong.open + 1
    end
  end
  for n = 0, CUSTOMERS - 1 do wrong.money = wrong.money + insist("wallet", n, { op = "get" }).balance end
  for n = 0, ITEMS - 1 do
    local stock = insist("stock", n, { op = "get" })
    wrong.goods = wrong.goods + stock.free + stock.held + stock.sold
    wrong.sold, wrong.held = wrong.sold + stock.sold, wrong.held + stock.held
  end
  return wrong, paid
end

return books
