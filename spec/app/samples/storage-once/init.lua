-- The program of the samples in this folder. Each is a storage with keys, a suspended callback and a failing cast.
--
--   lua5.4 -e 'require "spec.app.samples.storage-once".write "FOLDER"'     with the release that is to write one
local phub = require "phub"
local gen_server = phub.gen_server

local sample = { is_fixed = false }

local function spec(id)
  return { id = id, start = { "spec.support.storage-once", "start" }, durable = true, exactly_once = true }
end

function sample.start() return gen_server.start_link(sample) end

function sample.init() return { n = 0 } end

function sample.handle_cast(state, n) state.n = state.n + assert(sample.is_fixed and n) end

function sample.handle_call(state, message)
  if message == "refund" then return (phub.cast("h", spec "wallet", 100)) end
  if message == "pay" then
    local label = gen_server.step(function() return sample.is_fixed and "second" or "first" end)
    phub.stop_child("h", "cart", { awaitable = true }):await()
    local balance = phub.call("h", spec "wallet", 10)
    return assert(sample.is_fixed) and label .. " " .. balance
  end
  state.n = state.n + message
  return state.n
end

function sample.call(id, message, key, ms)
  return phub.call("h", spec(id), message, { key = key, timeout = ms or 60000 })
end

function sample.write(folder)
  local hub = assert(phub.start_link { hub_id = "h", storage = folder })
  assert(sample.call("wallet", 1, "deposit") and sample.call("cart", 1) and sample.call("till", "refund"))
  sample.call("wallet", "no number", "bad")
  sample.call("order", "pay", "payment", 3000)
  hub:stop()
end

return sample
