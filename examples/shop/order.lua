-- An order holds its goods until it is paid, or until the hold expires.
local phub = require "phub"
local shop = require "shop"
local gen_server = phub.gen_server

local order = {}

function order.start() return gen_server.start_link(order) end

function order.init() return { status = "new" } end

local function end_hold(state, to)
  assert(phub.cast(shop.HUB, shop.spec("stock", state.item), { to = to, quantity = state.quantity }))
end

local function place(state, request)
  local hold = { op = "hold", quantity = request.quantity }
  local stock = assert(phub.call(shop.HUB, shop.spec("stock", request.item), hold))
  if stock.refused then return stock end
  state.status, state.customer, state.item, state.quantity = "held", request.customer, request.item, request.quantity
  gen_server.timer("hold", shop.HOLD_MS)
  return state
end

local function pay(state)
  local amount = state.quantity * shop.PRICE
  local wallet = assert(phub.call(shop.HUB, shop.spec("wallet", state.customer), { op = "charge", amount = amount }))
  if wallet.refused then return wallet end
  state.status, state.paid_at = "paid", gen_server.step(os.time)
  gen_server.cancel_timer "hold"
  end_hold(state, "sold")
  return state
end

---@param state table
---@param request { op: "get"|"place"|"pay", customer: string, item: string, quantity: integer }
function order.handle_call(state, request)
  if request.op == "place" and state.status == "new" then return place(state, request) end
  if request.op == "pay" and state.status == "held" then return pay(state) end
  return request.op == "get" and state or { refused = "order_is_" .. state.status }
end

---@param state table
---@param message any[]
function order.handle_info(state, message)
  if message[1] ~= "timer" then return end
  state.status = "expired"
  end_hold(state, "free")
end

return order
