-- A market stall, with two of the three bugs that doc/hubs/debugging.md finds.
local phub = require "phub"

local stall = {}

function stall.start(name) return phub.gen_server.start_link(stall, name) end

function stall.init(name) return { name = name, price = 3, stock = { apples = 5, pears = 8 } } end

function stall.sell(state, fruit, count)
  state.stock[fruit] = state.stock[fruit] - count
  return count * state.price
end

function stall.price(state) return state.price end

function stall.undercut(state, rival)
  local price = assert(phub.call("market", rival, { "offer", state.name }, math.huge))
  state.price = price - 1
end

function stall.offer(state, buyer)
  local price = assert(phub.call("market", buyer, { "price" }, math.huge))
  return math.min(price, state.price)
end

function stall.handle_call(state, message) return (stall[message[1]](state, table.unpack(message, 2))) end

function stall.handle_cast(state, message) stall[message[1]](state, table.unpack(message, 2)) end

return stall
