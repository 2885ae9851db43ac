-- Durable counters, and clients that record what they ask and see, for spec.support.history. It runs on the nodes, also
-- on those of the previous release.
local uv = require "luv"
local phub = require "phub"

local ledger = {}

local CALL_MS = 3000

function ledger.start() return phub.gen_server.start_link(ledger) end

function ledger.init() return { count = 0, writer = "none" } end

--- Replies with the state that it found. An increment is named by its token.
--- "timer" sets a timer of an hour, and replies whether that timer was running.
function ledger.handle_call(state, request)
  if request == "timer" then
    local left = phub.gen_server.cancel_timer "hour"
    assert(phub.gen_server.timer("hour", 3600000))
    return left ~= false
  end
  local found = { count = state.count, writer = state.writer }
  if request.increments then state.count, state.writer = state.count + 1, request.token end
  return found
end

function ledger.handle_info() end

local journal, journal_name
local calls, clients, stopping = 0, 0, false

--- Calls are recorded in folder/name. Each line is flushed, so it outlives a kill -9.
function ledger.record(folder, name)
  journal, journal_name = assert(io.open(folder .. "/" .. name, "w")), name
end

local function write(...)
  assert(journal:write(table.concat({ ... }, " "), "\n"))
  assert(journal:flush())
end

local function now() return ("%d"):format(uv.hrtime() // 1000) end -- the same clock in all processes of a machine

--- Calls a counter, which is started on demand.
function ledger.call(id, increments, timeout)
  calls = calls + 1
  local token = journal_name .. "." .. calls
  local spec = { id = id, start = { "spec.support.ledger", "start" }, durable = true }
  write(increments and "increment" or "read", token, now(), id)
  local found, err = phub.call("h", spec, { increments = increments, token = token }, timeout or CALL_MS)
  if found then write("reply", token, now(), found.count, found.writer) end
  return found, err
end

--- Starts clients. They call `counters` ids, and one more id every `new_id_ms` after the time `since` (uv.hrtime, ms).
function ledger.load(count, counters, since, new_id_ms)
  stopping = false
  for _ = 1, count do
    clients = clients + 1
    phub.process.spawn(function()
      while not stopping do
        local newest = math.tointeger((uv.hrtime() // 1000000 - since) // new_id_ms)
        local id = math.random(4) == 1 and "new" .. newest or "counter" .. math.random(counters)
        ledger.call(id, math.random(3) > 1)
        phub.process.sleep(math.random(40))
      end
      clients = clients - 1
    end)
  end
end

function ledger.stop_load()
  stopping = true
  while clients > 0 do phub.process.sleep(10) end
end

--- Reads each of these counters. Raises if one does not answer.
function ledger.read_all(ids, timeout)
  for _, id in ipairs(ids) do
    local found, err = ledger.call(id, false, timeout)
    if not found then error(("%s does not answer: %s"):format(id, tostring(err))) end
  end
end

return ledger
