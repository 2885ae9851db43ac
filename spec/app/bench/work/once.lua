-- On a node: orders that call a stock item when they are placed, and a wallet when they are paid.
local phub = require "phub"
local measure = require "spec.bench.measure"
local gen_server, process = phub.gen_server, phub.process

local once = {}

local ACCOUNTS, BATCH = 100, 5
local orders = 0

local function spec(id, is_once)
  return { id = (is_once and "once " or "plain ") .. id, start = { "spec.app.bench.work.once", "start", { is_once } },
    durable = true, exactly_once = is_once or nil }
end

local function call(id, is_once, message) return assert(phub.call("h", spec(id, is_once), message, math.huge)) end

function once.start(is_once) return gen_server.start_link(once, is_once) end

function once.init(is_once) return { is_once = is_once, count = 0 } end

--- An order passes the message on to the accounts that it names.
function once.handle_call(state, message)
  for _, account in ipairs(message) do call(account, state.is_once, { amount = 1 }) end
  state.count = state.count + 1
  return state.count
end

local function order(is_once)
  orders = orders + 1
  local n = orders
  call("order " .. n, is_once, { "stock " .. n % ACCOUNTS })
  call("order " .. n, is_once, { "wallet " .. n % ACCOUNTS })
end

-- An order that is placed and paid in one callback.
local function whole_order()
  orders = orders + 1
  call("order " .. orders, true, { "stock " .. orders % ACCOUNTS, "wallet " .. orders % ACCOUNTS })
end

local function concurrently(callers, times, fn, ...)
  local self = process.self()
  for _ = 1, callers do
    process.spawn_link(function(...)
      for _ = 1, times do fn(...) end
      process.send(self, "done")
    end, ...)
  end
  for _ = 1, callers do process.receive() end
  return callers * times
end

--- Paid orders a second, of so many customers at a time.
function once.rate(callers, seconds, is_once)
  for _ = 1, ACCOUNTS do order(is_once) end
  return measure.rate(seconds, callers * BATCH, function() concurrently(callers, BATCH, order, is_once) end)
end

--- Places about so many whole orders, and returns their number.
function once.place(callers, count) return concurrently(callers, count // callers, whole_order) end

local function resident_bytes()
  collectgarbage()
  local status <close> = assert(io.open "/proc/self/status")
  return tonumber(status:read "a":match "VmRSS:%s*(%d+)") * 1024
end

--- Gives one child the keys from `first` to `last`, each as long as a UUID. Returns the bytes of memory for each.
function once.add_keys(first, last)
  local child, before = spec("keys", true), resident_bytes()
  for i = first, last do assert(phub.call("h", child, {}, { key = ("%036d"):format(i), timeout = 60000 })) end
  return (resident_bytes() - before) / (last - first + 1)
end

--- The CPU seconds of a callback that fails in that child, with the restart that follows.
function once.error_cost(count)
  local child, began = spec("keys", true), os.clock()
  phub.log_to(function() end)
  for _ = 1, count do assert(select(2, phub.call("h", child, false, 60000)).rolled_back) end
  return (os.clock() - began) / count
end

return once
