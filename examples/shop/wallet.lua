-- A customer's money.
local gen_server = require "phub.gen_server"

local wallet = {}

function wallet.start() return gen_server.start_link(wallet) end

function wallet.init() return { balance = 0 } end

---@param state { balance: integer }
---@param request { op: "get"|"deposit"|"charge", amount: integer }
function wallet.handle_call(state, request)
  if request.op == "deposit" then
    state.balance = state.balance + request.amount
  elseif request.op == "charge" then
    if state.balance < request.amount then return { refused = "no_funds" } end
    state.balance = state.balance - request.amount
  end
  return state
end

return wallet
