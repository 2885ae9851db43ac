-- The pieces of one item: free, held for an order, or sold.
local gen_server = require "phub.gen_server"

local stock = {}

function stock.start() return gen_server.start_link(stock) end

function stock.init() return { free = 0, held = 0, sold = 0 } end

---@param state table<string, integer>
---@param request { op: "get"|"add"|"hold", quantity: integer }
function stock.handle_call(state, request)
  if request.op == "add" then
    state.free = state.free + request.quantity
  elseif request.op == "hold" then
    if state.free < request.quantity then return { refused = "sold_out" } end
    state.free, state.held = state.free - request.quantity, state.held + request.quantity
  end
  return state
end

-- Ends a hold.
---@param state table<string, integer>
---@param request { to: "free"|"sold", quantity: integer }
function stock.handle_cast(state, request)
  state.held, state[request.to] = state.held - request.quantity, state[request.to] + request.quantity
end

return stock
