-- A workload for hubs with a database, on simulated or real nodes. Its journals have the lines of spec.support.ledger, so
-- spec.support.history checks the counters. It adds children that sleep, timers, and children that are started and stopped.
local phub = require "phub"

local tenants = {}
local process, gen_server = phub.process, phub.gen_server

local CALL_MS, COUNTERS = 3000, 12

-- ---- The child ---------------------------------------------------------------------------------

function tenants.start() return gen_server.start_link(tenants) end

function tenants.init() return { count = 0, writer = "none", armed = 0, fired = 0 } end

--- Replies with the state that it found. Some increments set a timer.
function tenants.handle_call(state, request)
  local found = { count = state.count, writer = state.writer, pending = state.armed - state.fired }
  if not request.increments then return found end
  state.count, state.writer = state.count + 1, request.token
  if request.timer then
    state.armed = state.armed + 1
    assert(gen_server.timer(request.token, request.timer))
  end
  return found
end

function tenants.handle_info(state) state.fired = state.fired + 1 end

local function spec(id, kind)
  return { id = id, start = { "spec.support.tenants", "start" }, durable = kind ~= "plain",
    sleep_after = kind == "sleeper" and 1000 or nil }
end

-- ---- Clients -----------------------------------------------------------------------------------

local journal ---@type { name: string, write: fun(line: string), now: fun(): integer }
local serial, clients, stopping = 0, 0, false

local function note(kind, token, ...)
  journal.write(table.concat({ kind, token, ("%d"):format(journal.now()), ... }, " ") .. "\n")
end

local function new_token()
  serial = serial + 1
  return journal.name .. "." .. serial
end

--- `now` is in µs, by a clock that all clients share.
function tenants.record(name, write, now) journal = { name = name, write = write, now = now } end

local function call(child, increments, timeout)
  local token, is_counter = new_token(), type(child) == "table"
  local timer = is_counter and math.random(4) == 1 and math.random(3000) or nil
  note(increments and "increment" or "read", token, is_counter and child.id or child)
  local request = { increments = increments, token = token, timer = timer }
  local found, err = phub.call("h", child, request, timeout or CALL_MS)
  if found then note("reply", token, found.count, found.writer) end
  if err and err.code == "no_child" and is_counter then note("wrong", token, child.id, "is denied") end
  return found, err
end

local function counter(i) return spec("counter" .. i, i % 2 == 0 and "sleeper" or "durable") end

-- Higher numbers are called rarely, and fall asleep.
local function use_counter()
  call(counter(math.random(math.random(COUNTERS))), math.random(3) > 1)
end

--- "ok", or the reason of the failure.
local function outcome(future, err)
  local result = future and future:await(math.huge)
  if not result then return err and err.code or "failed" end
  return result.status == "ok" and "ok" or tostring(result.errors[1].reason)
end

local function exists(id, timeout)
  local found, err = phub.call("h", id, {}, timeout or CALL_MS)
  if found then return true end
  if err.code == "no_child" then return false end
end

-- One life of a child: its id is never used again.
local function live_and_stop()
  local id, kind = "tenant" .. new_token(), ({ "plain", "durable", "sleeper" })[math.random(3)]
  local options = { awaitable = true, timeout = CALL_MS }
  if outcome(phub.start_child("h", spec(id, kind), options)) ~= "ok" then return end
  note("started", id, kind)
  for _ = 1, kind == "plain" and 0 or math.random(3) do call(id, true) end
  process.sleep(math.random(3000))
  if exists(id) == false then note("wrong", id, "has vanished") end
  if math.random(4) == 1 then return end
  note("stopping", id, kind)
  local result = outcome(phub.stop_child("h", id, options))
  if result == "not_found" then note("wrong", id, "is not found by its stop") end
  if result ~= "ok" then return end
  note("stopped", id, kind)
  if exists(id) then note("wrong", id, "answers after its stop") end
end

--- Starts clients, which pause for up to `pause_ms` between their requests.
function tenants.load(count, pause_ms)
  stopping = false
  for i = 1, count + 1 do
    clients = clients + 1
    process.spawn(function()
      while not stopping do
        (i > count and live_and_stop or use_counter)()
        process.sleep(math.random(pause_ms))
      end
      clients = clients - 1
    end)
  end
end

function tenants.stop_load()
  stopping = true
  while clients > 0 do process.sleep(10) end
end

-- ---- Checks ------------------------------------------------------------------------------------

---@class spec.tenants.fates
---@field alive table<string, string>  the kinds of the children whose start was acknowledged, and that nobody has stopped
---@field stopped string[]  those whose stop was acknowledged

--- Raises if a client has seen something wrong.
---@param journals string
---@return spec.tenants.fates
function tenants.fates(journals)
  local fates = { alive = {}, stopped = {} }
  for kind, id, rest in journals:gmatch "(%a+) (%S+) %d+ ([^\n]*)\n" do
    if kind == "wrong" then error(("%s: %s"):format(id, rest), 2) end
    if kind == "started" then fates.alive[id] = rest end
    if kind == "stopping" then fates.alive[id] = nil end
    if kind == "stopped" then table.insert(fates.stopped, id) end
  end
  return fates
end

--- After the faults: reads every child, and raises unless each is as it should be. Timers have `timeout` to fire.
---@param fates spec.tenants.fates
function tenants.verify(fates, timeout)
  local deadline = process.now() + timeout
  for i = 1, COUNTERS do
    local found, err = call(counter(i), false, timeout)
    while found and found.pending > 0 and process.now() < deadline do
      process.sleep(100)
      found, err = call(counter(i), false, timeout)
    end
    assert(found, ("counter%d does not answer: %s"):format(i, tostring(err)))
    assert(found.pending == 0, ("counter%d has %d more timers set than fired"):format(i, found.pending))
  end
  for id, kind in pairs(fates.alive) do
    assert(kind == "plain" and exists(id, timeout) or kind ~= "plain" and call(id, false, timeout), id .. " is lost")
  end
  for _, id in ipairs(fates.stopped) do assert(exists(id, timeout) == false, id .. " has returned") end
end

return tenants
