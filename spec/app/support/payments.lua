-- Payments between children that have exactly_once and sleep, and clients that record each key before they use it. It runs
-- on the nodes, also on those of the previous release.
local phub = require "phub"

local payments = {}

local ORDERS, CALL_MS = 30, 3000

local function spec(id)
  return { id = id, start = { "spec.app.support.payments", "start" }, durable = true, exactly_once = true,
    sleep_after = 1000 }
end

function payments.start() return phub.gen_server.start_link(payments) end

function payments.init() return { sum = 0 } end

function payments.handle_call(state, request)
  if request == "pay" then
    phub.call("h", spec "payer", -1)
    phub.cast("h", spec "payee", 1)
  end
  state.sum = state.sum + (request == "pay" and 1 or request)
  return state.sum
end

function payments.handle_cast(state, amount) state.sum = state.sum + amount end

local function pay(order, key, timeout) return phub.call("h", spec(order), "pay", { key = key, timeout = timeout }) end

local is_running, stops = false, false

--- Starts a client. It writes "order key" to folder/name before each payment, and "order key reply" after it.
function payments.load(folder, name)
  local file = assert(io.open(folder .. "/" .. name, "w"))
  file:setvbuf "line"
  is_running, stops = true, false
  phub.process.spawn(function()
    for n = 1, math.maxinteger do
      if stops then break end
      local order, key = "order" .. math.random(ORDERS), name .. "." .. n
      file:write(order, " ", key, "\n")
      local reply = pay(order, key, CALL_MS)
      if reply then file:write(order, " ", key, " ", reply, "\n") end
      phub.process.sleep(math.random(100))
    end
    file:close()
    is_running = false
  end)
end

function payments.stop_load()
  stops = true
  while is_running do phub.process.sleep(10) end
end

--- Repeats every payment of these files with its key. Raises unless each has the same reply, and has taken effect once.
function payments.check(paths, timeout)
  local keys, count = {}, 0
  for _, path in ipairs(paths) do
    for line in io.lines(path) do
      local order, key, reply = line:match "^(%S+) (%S+) ?(%d*)$"
      if not keys[key] then count = count + 1 end
      keys[key] = { order = order, reply = tonumber(reply) }
    end
  end
  for key, first in pairs(keys) do
    local reply = assert(pay(first.order, key, timeout))
    assert(reply == (first.reply or reply), "a key has another reply than before")
  end
  local function sum(id) return assert(phub.call("h", spec(id), 0, timeout)) end
  for _ = 1, timeout // 10 do
    if sum "payee" >= count then break end
    phub.process.sleep(10)
  end
  assert(count > 0 and sum "payer" == -count and sum "payee" == count,
    ("%d payments, but the sums are %d and %d"):format(count, sum "payer", sum "payee"))
end

return payments
