-- Releases of a wallet whose state changes its shape: { euros }, then { cents }, and in version 3 { euros } again.
local phub = require "phub"

local releases = {}

local MIGRATIONS = {
  [2] = function(saved) return { cents = saved.euros * 100, by = saved.by } end,
  [3] = function(saved, from)
    if from == 2 then saved.euros, saved.cents = saved.cents // 100, nil end
  end,
}

--- Makes that release the module `wallet` of this node. `more` replaces fields of the module.
function releases.load(version, more)
  local field, unit = version == 2 and "cents" or "euros", version == 2 and 100 or 1
  local wallet = { state_version = version > 1 and version or nil, migrations = {} }
  function wallet.start() return phub.gen_server.start_link(wallet) end
  function wallet.init()
    phub.process.send(phub.process.self(), "hello") -- handled with the state from init, this would save that state
    return { [field] = 0 }
  end
  function wallet.handle_info(state, message)
    if message[2] == "interest" then state[field] = state[field] + unit end
  end
  function wallet.handle_call(state, euros)
    if euros == "interest" then return phub.gen_server.timer("interest", 600000) end
    state[field] = state[field] + euros * unit
    return state[field] // unit
  end
  function wallet.migrate_state(saved, from)
    table.insert(wallet.migrations, from)
    return MIGRATIONS[version](saved, from)
  end
  for key, value in pairs(more or {}) do wallet[key] = value or nil end
  package.loaded.wallet = wallet
end

--- Adds to a wallet, which is started if need be. Returns its balance in euros.
function releases.add(id, euros, timeout, sleep_after)
  local spec = { id = id, start = { "wallet", "start" }, durable = true, restart = "temporary" }
  spec.sleep_after = sleep_after
  return phub.call("h", spec, euros, timeout)
end

function releases.migrations() return package.loaded.wallet.migrations end

function releases.why(id)
  local answer = require "phub.inspect.answers".why(id)[1]
  return answer.waiting, answer.reason, answer.nodes[1] and answer.nodes[1].node
end

return releases
