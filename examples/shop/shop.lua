-- A shop. An order holds its goods until it is paid, from a wallet or by card, or until the hold expires.
--
--   phub serve examples/shop/bank.lua --name bank --http 127.0.0.1:8090 --trust-local
--   phub serve examples/shop/shop.lua --trust-local
--   curl localhost:8080/stock/tea/add -d '{"quantity": 5}'
--   curl localhost:8080/order/17/place -d '{"customer": "ann", "item": "tea", "quantity": 2}'
--   curl localhost:8080/order/17/pay -d '{"card": "visa"}' -H 'Idempotency-Key: 1'
--   curl localhost:8080/order/17 localhost:8090/account/shop
--
-- With SHOP_DATABASE_URL, each paid order becomes one row of this table in PostgreSQL:
--
--   create table paid_orders (id text primary key, customer text, item text, quantity int, paid_at timestamptz)
local actor = require "phub.actor"
local crypto = require "phub.crypto"
local http = require "phub.http"
local sql = require "phub.sql"

local BANK = os.getenv "BANK_URL" or "http://127.0.0.1:8090"
local DATABASE = os.getenv "SHOP_DATABASE_URL"

local db = DATABASE and sql.pool(DATABASE)

local function everything(self) return self end

local Wallet = actor("wallet", { state = { balance = 0 }, view = everything, public = { deposit = "amount: integer" } })
function Wallet:get() return self end
function Wallet:deposit(amount)
  if amount < 1 or amount > 1e9 then return nil, "bad_amount" end
  self.balance = self.balance + amount
end
function Wallet:charge(amount)
  if amount > self.balance then return nil, "no_funds" end
  self.balance = self.balance - amount
end

local Stock = actor("stock", {
  state = { free = 0, held = 0, sold = 0 }, view = everything, public = { add = "quantity: integer" },
})
function Stock:get() return self end
function Stock:add(quantity)
  if quantity < 1 or quantity > 1e9 then return nil, "bad_quantity" end
  self.free = self.free + quantity
end
function Stock:move(quantity, from, to)
  if quantity < 1 or quantity > self[from] then return nil, "not_in_stock" end
  self[from], self[to] = self[from] - quantity, self[to] + quantity
end

local Order = actor("order", {
  state = { status = "new" }, view = everything,
  public = { place = "customer: name, item: name, quantity: integer", pay = "card: string?",
    quote = "customer: name, item: name" },
})
Order.PRICE, Order.HOLD_MS = 10, 15 * 60 * 1000
function Order:get() return self end
function Order.quote(_, customer, item) -- how many the customer can get and pay for; asks both actors at once
  local results, errors = actor.all { { Stock(item), "get" }, { Wallet(customer), "get" } }
  if errors then return nil, errors[1] or errors[2] end
  return math.min(results[1].free, results[2].balance // Order.PRICE)
end
function Order:place(customer, item, quantity)
  if self.status ~= "new" then return nil, "exists" end
  assert(Stock(item):move(quantity, "free", "held"))
  self.status, self.customer, self.item, self.quantity = "held", customer, item, quantity
  actor.after(Order.HOLD_MS, "expire")
end
-- The key comes from the order and the attempt, so the bank also recognises a payment that a restored shop repeats.
-- A card may have been charged until the bank says otherwise, so the request never gives up.
local function charge_card(order, card, amount)
  local attempt = order.attempt or 1
  local key = ("order-%s-%d"):format(crypto.hex(crypto.digest("sha256", actor.name())), attempt)
  local response = assert(http.request { url = BANK .. "/account/shop/collect", retry_for = math.huge,
    headers = { ["Idempotency-Key"] = key }, json = { card = card, amount = amount, reference = actor.name() } })
  if response.status == 200 then return true end
  if response.status ~= 422 then return nil, "unconfirmed" end
  if response.body:find '"key_reused"' then return nil, "use_earlier_card" end -- that one may have paid
  order.attempt = attempt + 1
  return nil, "declined"
end
function Order:pay(card)
  if self.status ~= "held" then return nil, "not_payable" end
  local amount = self.quantity * Order.PRICE
  if card then
    local is_paid, reason = charge_card(self, card, amount)
    if not is_paid then return nil, reason end
  else
    assert(Wallet(self.customer):charge(amount))
  end
  self.status, self.paid_at = "paid", os.time()
  actor.cancel "expire"
  Stock(self.item, { cast = true }):move(self.quantity, "held", "sold")
  if not db then return end
  assert(db:once(function(tx) -- the money is taken, so a failure suspends the order, which then tries again
    tx:query("insert into paid_orders values ($1, $2, $3, $4, $5)",
      actor.name(), self.customer, self.item, self.quantity, sql.time(self.paid_at * 1000))
  end))
end
function Order:expire()
  self.status = "expired"
  Stock(self.item, { cast = true }):move(self.quantity, "held", "free")
end
