-- The program of hub.db, which a simulated node of release 0.10.0 has written with write.lua. Do not change these files.
--
-- Two exactly_once servers are suspended in a call, whose key is their id. Each has charged the till in an unnamed step,
-- and has then paid 10 to the ledger. When it ends, the callback of "closing" returns nil and a state that shares no key
-- with the old one. That of "shipping" takes a second unnamed step.
local phub = require "phub"
local testing = require "phub.testing"

local gen_server = phub.gen_server

local sample = { WRITTEN_AT = 1764072000000 }

local function spec(id) return { id = id, start = { "account", "start" }, durable = true, exactly_once = true } end

local function serve(folder, is_broken)
  local server = {}
  _G.charges = 0

  local function charge()
    _G.charges = _G.charges + 1
    return is_broken and "recorded" or "repeated"
  end

  function server.start() return gen_server.start_link(server) end

  function server.init() return { balance = 0 } end

  function server.handle_call(state, message)
    if message == "get" then return state end
    if type(message) == "number" then
      state.balance = state.balance + message
      return true
    end
    local receipt = gen_server.step(charge)
    assert(phub.call("accounts", spec "ledger", 10))
    assert(not is_broken, "the order cannot end")
    if message == "closing" then return nil, { closed_with = receipt } end
    state.receipt = receipt
    return gen_server.step(function() return "shipped" end)
  end

  package.loaded.account = server
  local quorum = phub.strategy.partition_tolerance.majority_quorum { initial_cluster_size = 1 }
  assert(phub.start_link { hub_id = "accounts", storage = folder, partition_tolerance_strategy = quorum })
end

--- Starts one node. Its global `charges` counts the runs of the first step.
function sample.cluster(folder, time, is_broken)
  return testing.cluster { nodes = 1, seed = 1, time = time, setup = function() serve(folder, is_broken) end }
end

function sample.call(node, id, message, key)
  return node:run(function(...) return phub.call(...) end, "accounts", spec(id), message, { key = key })
end

return sample
