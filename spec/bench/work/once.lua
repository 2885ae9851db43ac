-- On a node: orders that call a stock item when they are placed, and a wallet when they are paid.
local phub = require "phub"
local measure = require "spec.bench.measure"
local gen_server, process = phub.gen_server, phub.process

local once = {}

local ACCOUNTS, BATCH = 100, 5
local orders = 0

local function spec(id, is_once)
  return { id = (is_once and "once " or "plain ") .. id, start = { "spec.bench.work.once", "start", { is_once } },
    durable = true, exactly_once = is_once or nil }
end

local function call(id, is_once, message) return assert(phub.call("h", spec(id, is_once), message, math.huge)) end

function once.start(is_once) return gen_server.start_link(once, is_once) end

function once.init(is_once) return { is_once = is_once, count = 0 } end

--- An order passes the message on to the account that it names.
function once.handle_call(state, message)
  if message.account then call(message.account, state.is_once, { amount = 1 }) end
  state.count = state.count + 1
  return state.count
end

local function order(is_once)
  orders = orders + 1
  local n = orders
  call("order " .. n, is_once, { account = "stock " .. n % ACCOUNTS })
  call("order " .. n, is_once, { account = "wallet " .. n % ACCOUNTS })
end

--- Paid orders a second, of so many customers at a time.
function once.rate(callers, seconds, is_once)
  local self = process.self()
  for _ = 1, ACCOUNTS do order(is_once) end
  return measure.rate(seconds, callers * BATCH, function()
    for _ = 1, callers do
      process.spawn_link(function()
        for _ = 1, BATCH do order(is_once) end
        process.send(self, "done")
      end)
    end
    for _ = 1, callers do process.receive() end
  end)
end

return once
