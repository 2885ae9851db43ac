-- For the shop's tests: customers and an audit, which run on a node, and a bank for simulated nodes.
local actor = require "phub.actor"

local books = { CUSTOMERS = 4, EXACT = { money = 0, goods = 0, sold = 0, held = 0, open = 0 } }

local ITEMS, DEPOSIT = 3, 4

--- Repeats a call with its key until it has a result or is refused, as an HTTP client would.
---@param id string  TYPE:NAME
---@param key? string
---@param method string
---@return any
function books.insist(id, key, method, ...)
  local type_name, name = id:match "^(.-):(.*)$"
  local target = actor(type_name)(name, { key = key })
  while true do
    local result, err = target[method](target, ...)
    if not err or err.code == "refused" then return result end
    assert(err.code == "timeout" and not err.suspended, err)
  end
end

--- Visit number n: an item is restocked, and a customer pays in and orders. Of five orders, one is paid by card, one has
--- a card that is declined, two are paid from the wallet if that has enough, and one is left to expire.
---@param n integer
function books.visit(n)
  local customer, item = tostring(n % books.CUSTOMERS), tostring(n % ITEMS)
  assert(books.insist("stock:" .. item, "add " .. n, "add", 2))
  assert(books.insist("wallet:" .. customer, "deposit " .. n, "deposit", DEPOSIT))
  assert(books.insist("order:" .. n, "place", "place", customer, item, 2))
  if n % 5 ~= 0 then books.insist("order:" .. n, "pay", "pay", ({ "visa", "stolen" })[n % 5]) end
end

--- The differences between what the actors have and what these visits should have left, once no hold is open.
---@param visits integer
---@param collected integer  by the bank
---@return table<string, integer> differences  equal to books.EXACT if all is well
---@return integer paid  orders
function books.audit(visits, collected)
  local wrong, paid = { money = -visits * DEPOSIT - collected, goods = -2 * visits, sold = 0, held = 0, open = 0 }, 0
  for n = 1, visits do
    local order = books.insist("order:" .. n, nil, "get")
    if order.status == "paid" then
      paid, wrong.sold = paid + 1, wrong.sold - order.quantity
      wrong.money = wrong.money + order.quantity * actor "order".PRICE
    elseif order.status ~= "expired" then
      wrong.open = wrong.open + 1
    end
  end
  for n = 0, books.CUSTOMERS - 1 do wrong.money = wrong.money + books.insist("wallet:" .. n, nil, "get").balance end
  for n = 0, ITEMS - 1 do
    local stock = books.insist("stock:" .. n, nil, "get")
    wrong.goods = wrong.goods + stock.free + stock.held + stock.sold
    wrong.sold, wrong.held = wrong.sold + stock.sold, wrong.held + stock.held
  end
  return wrong, paid
end

--- A slow bank that loses every third answer. It fails the test if a paid order comes with another key.
---@return { collected: integer, answer: function }
function books.bank()
  local bank, keys, verdicts, count = { collected = 0 }, {}, {}, 0
  function bank.answer(request)
    local payment, key = request.json, assert(request.headers["idempotency-key"])
    if verdicts[key] == nil then verdicts[key] = payment.card ~= "stolen" end
    local is_good = verdicts[key]
    if is_good and not keys[payment.reference] then
      bank.collected = bank.collected + payment.amount
      keys[payment.reference] = key
    end
    count = count + 1
    assert((keys[payment.reference] or key) == key, "order " .. payment.reference .. " is charged twice")
    return { status = count % 3 == 0 and 504 or is_good and 200 or 422, delay = 1500 }
  end
  return bank
end

return books
