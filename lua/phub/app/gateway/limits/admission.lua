-- Admits the requests of every transport: calls, reads, lists and routes. A request passes up to three steps.
--
--   1. `admit`, on arrival: the sender's budgets and the gateway's limits (budgets.lua), and overload (overload.lua).
--   2. `run_read` or `run_find`, for work whose size is unknown beforehand (slots.lua).
--   3. `begin_call` and `end_call`, around a call to an actor: `max_calls`, and the user's keys (stored_keys.lua).
--
-- A refusal means that the step has not run. What a step takes is in the request's lease, and is released with it.
local backoff = require "phub.internal.backoff"
local calls = require "phub.app.actor.calls"
local core = require "phub.core"
local failure = require "phub.app.gateway.base.failure"
local metrics = require "phub.app.gateway.base.metrics"
local once = require "phub.app.once"
local one_way = require "phub.app.gateway.limits.one_way"
local overload = require "phub.app.gateway.limits.overload"
local registry = require "phub.app.actor.base.registry"
local Slots = require "phub.app.gateway.limits.slots"
local stored_keys = require "phub.app.gateway.limits.stored_keys"

local admission = {}

local REQUEST_BYTES = 4096
local TEXT_FACTOR, TABLE_FACTOR = 4, 32 -- memory for each byte of a body
local MAX_REQUEST_BYTES = 64 << 20      -- any request must fit into an idle gateway
local SMALL_MESSAGE = 4096              -- is never refused: each socket holds only one
local READ_SLOTS = 8
local FIND_SLOTS, MAX_FINDS, MAX_FINDS_OF_USER, FIND_WAIT_MS = 4, 256, 32, 1000
local MAX_HOLD_MS = 60000
local STOP_POLL_MS, OVERLOAD_POLL_MS = 50, 50
local PAUSES = backoff(1, 100)
local MIN_QUEUE = overload.MIN_QUEUE
local OVERLOADED = failure.did_not_run "the service is overloaded"
local NO_TURN = failure.did_not_run "earlier handshakes have used up this route's budget calls for the whole timeout"

local now = core.now
local find_slots = Slots.new(FIND_SLOTS, MAX_FINDS) -- of all gateways of this node

-- ---- requests ------------------------------------------------------------------------------------

---@param account phub.gateway.account
---@param flow phub.gateway.flow
---@param def? phub.actor.definition
---@param name? string
---@param in_lane? integer
---@return boolean
local function is_overloaded(account, flow, def, name, in_lane)
  local at_actor = flow.in_progress -- the requests of a route may all call the same actors
  if def and name then at_actor = account.budgets.unanswered[registry.id(def, name)] or 0 end
  return overload.is_full(flow, at_actor, in_lane or 0, account.calls == 0)
end

--- Takes what every request needs before it is handled, or refuses.
---@param lease phub.gateway.lease  an empty one
---@param config phub.gateway.config
---@param body string
---@param kind? table  what similar requests share: a plan, a route, or for views a type. nil: ignore overload
---@param def? phub.actor.definition  of the request's actor
---@param name? string
---@param in_lane? integer  calls to that actor that the request's socket will send first
---@return phub.gateway.failure?
function admission.admit(lease, config, body, kind, def, name, in_lane)
  local bytes = REQUEST_BYTES + #body * TEXT_FACTOR
  if bytes > MAX_REQUEST_BYTES then bytes = MAX_REQUEST_BYTES end
  if not kind then return lease:take_request(bytes) end

  local flow = config.budgets.flows[kind]
  if not flow then
    flow = overload.new_flow(config.timeout)
    config.budgets.flows[kind] = flow
  end
  while flow.in_progress >= MIN_QUEUE do
    if now() >= flow.assess_at then overload.assess(flow) end
    if not (flow.queue and is_overloaded(lease.account, flow, def, name, in_lane)) then break end
    if not lease.waits_until or now() >= lease.waits_until then
      metrics.overloaded = metrics.overloaded + 1
      return OVERLOADED
    end
    core.sleep(OVERLOAD_POLL_MS)
  end
  return lease:take_request(bytes, flow)
end

--- Counts a request that has run towards the rate of its flow.
---@param lease phub.gateway.lease
function admission.count_served(lease)
  local flow = lease.flow
  if flow then flow.served = flow.served + 1 end
end

--- Returns `handshake(deadline)` when the budget `calls` of a socket's strangers has room for it. A fleet reconnects all at once, and
--- its devices are strangers until `accept` has run. Those that wait hold a connection, so they share an account of their own.
---@generic T
---@param lease phub.gateway.lease  of the strangers
---@param timeout number
---@param handshake fun(deadline: number): T  its request must end without a further wait, since the next one is admitted then
---@return T?, phub.gateway.failure?
function admission.run_handshake(lease, timeout, handshake)
  local account = lease.account
  local deadline = now() + timeout
  account.handshake_slots = account.handshake_slots or Slots.new(account.budgets.budget.calls, math.huge)
  local ticket <close> = assert(account.handshake_slots:join())
  if ticket.turn then
    local waiting <close> = account.budgets:lease(account.handshake_slots)
    local denial = waiting.account:check_connections(1)
    if denial then return nil, denial end
    waiting:add("streams", 1)
    if not ticket:await(timeout) then return nil, NO_TURN end
  end
  return handshake(deadline)
end

--- Takes the memory of a message for gateway.socket, or refuses. The socket's stream stands for a request in progress.
---@param lease phub.gateway.lease  of the socket
---@param data string
---@return phub.gateway.failure?
function admission.begin_message(lease, data)
  local bytes = math.min(#data * TEXT_FACTOR, MAX_REQUEST_BYTES)
  if #data > SMALL_MESSAGE then return lease:take("call_bytes", bytes) end
  lease:add("call_bytes", bytes)
end

---@param lease phub.gateway.lease  of the socket
function admission.end_message(lease)
  lease:add("call_bytes", -lease.call_bytes)
end

-- ---- reads and finds -----------------------------------------------------------------------------

--- Returns `read(time left, ...)` when the user may read a further state. All states that arrive together are decoded
--- before anybody else's request runs. The wait is bounded, since each of the earlier reads has a deadline.
---@param lease phub.gateway.lease
---@param timeout number
---@param read fun(timeout: number, ...: any): any, phub.gateway.failure?
---@param ... any
---@return any, phub.gateway.failure?
function admission.run_read(lease, timeout, read, ...)
  local account = lease.account
  if account.is_backend then return read(timeout, ...) end
  local deadline = now() + timeout
  account.read_slots = account.read_slots or Slots.new(READ_SLOTS, math.huge)
  local ticket <close> = assert(account.read_slots:join())
  ticket:await(math.huge)
  lease.read_ticket = ticket
  local left = deadline - now()
  return read(left > 0 and left or 0, ...)
end

--- Lets a further read begin, if the user's budget has room for the state that this one holds.
---@param lease phub.gateway.lease  of a user, within `run_read`
---@param state_bytes integer
function admission.leave_read_slot(lease, state_bytes)
  local bytes = state_bytes * TEXT_FACTOR
  if lease.account:check("call_bytes", bytes) then return end
  lease:add("call_bytes", bytes)
  lease.read_ticket:close()
end

--- Returns `find()`, or nil if its turn does not come soon. Lists must not starve calls, nor one user the others.
---@generic T
---@param lease phub.gateway.lease
---@param find fun(): T
---@return T?
function admission.run_find(lease, find)
  local account = lease.account
  local deadline = now() + FIND_WAIT_MS
  if not account.find_slots then
    account.find_slots = account.is_backend and Slots.new(MAX_FINDS, MAX_FINDS) or Slots.new(1, MAX_FINDS_OF_USER)
  end
  local own <close> = account.find_slots:join()
  if not (own and own:await(FIND_WAIT_MS)) then return nil end
  local shared <close> = find_slots:join()
  if shared and shared:await(deadline - now()) then return find() end
end

-- ---- calls ---------------------------------------------------------------------------------------

--- True if the call that has failed with this error may still be in the actor's mailbox.
---@param err phub.error
---@return boolean
function admission.may_be_queued(err)
  if err.code == "timeout" then return not err.waiting end
  return err.code == "circular_call"
end

--- A timeout does not take a call out of the actor's mailbox. So the call counts until a ping behind it is answered.
---@param lease phub.gateway.lease  of the call
---@param def phub.actor.definition
---@param bytes integer  the call's estimated memory
---@param waited number  ms
function admission.hold_abandoned(lease, def, bytes, waited)
  if waited >= MAX_HOLD_MS then return end
  local id = lease.actor --[[@as string]]
  local held = lease:fork()
  local pid = core.spawn(function()
    local _ <close> = held
    held.is_abandoned = true -- only now does a kill release the lease
    calls.ping(def, id:sub(#def.name + 2), MAX_HOLD_MS - waited)
  end)
  if not pid then return held:close() end
  held:take_call(id, pid, true)
  held:add("call_bytes", bytes)
end

--- The size of a reply is unknown until it arrives, so the user's recent replies of the same method stand for it.
---@param account phub.gateway.account
---@param plan phub.gateway.plan
---@return integer
local function expected_reply(account, plan) return account.reply_bytes and account.reply_bytes[plan] or 0 end

---@param call phub.gateway.call
---@return integer
local function memory_of(call)
  local factor = call.has_tables and TABLE_FACTOR or TEXT_FACTOR
  return math.min(REQUEST_BYTES + #call.body * factor, MAX_REQUEST_BYTES)
end

--- Takes what a client's call needs beyond its request, or refuses.
---@param lease phub.gateway.lease
---@param call phub.gateway.call
---@param id string  of the actor
---@return phub.gateway.failure?
---@return phub.gateway.key?  for `end_call`
function admission.begin_call(lease, call, id)
  local denial = lease:take_call(id, core.self())
  if denial then return denial end
  local account = lease.account
  local reply_bytes = account.reply_bytes and expected_reply(account, call.plan) or 0
  if call.has_tables or reply_bytes > 0 then
    denial = lease:take("call_bytes", math.min(memory_of(call) + reply_bytes, MAX_REQUEST_BYTES))
    if denial then return denial end
  end
  if account.is_backend or not call.key then return nil end
  return stored_keys.reserve(lease, id, call, reply_bytes)
end

--- Counts the reply to a user.
---@param lease phub.gateway.lease
---@param plan phub.gateway.plan
---@param key? phub.gateway.key
---@param outcome any  the result or the error
local function count_reply(lease, plan, key, outcome)
  local account = lease.account
  if type(outcome) == "table" then outcome = core.state_pack(outcome) end
  local bytes = type(outcome) == "string" and #outcome or 0
  if key then stored_keys.count(lease, key, bytes) end
  local expected = bytes
  if account.reply_bytes then expected = math.max(bytes, expected_reply(account, plan) // 2) end
  if expected > stored_keys.SMALL_REPLY then
    account.reply_bytes = account.reply_bytes or {}
    account.reply_bytes[plan] = expected
  elseif account.reply_bytes then
    account.reply_bytes[plan] = nil
  end
end

--- Counts what outlives a client's call.
---@param lease phub.gateway.lease
---@param call phub.gateway.call
---@param key? phub.gateway.key
---@param outcome any  the result or the error
---@param status integer
function admission.end_call(lease, call, key, outcome, status)
  if status == 504 then
    if key then stored_keys.count_in_doubt(lease, key, expected_reply(lease.account, call.plan)) end
    if admission.may_be_queued(outcome) then
      admission.hold_abandoned(lease, call.plan.def, memory_of(call), call.timeout)
    end
  elseif status ~= 503 then
    admission.count_served(lease)
    if not lease.account.is_backend then count_reply(lease, call.plan, key, outcome) end
  end
end

--- Like `begin_call`, for a route. Its handler has begun, so it waits for room rather than failing halfway.
---@param lease phub.gateway.lease  an empty one
---@param id string  of the actor
---@param pid phub.pid  of the request
---@param deadline number
---@return phub.gateway.failure?
function admission.await_call(lease, id, pid, deadline)
  local account, pause = lease.account, PAUSES.first
  local denial = lease:take_call(id, pid)
  while denial do
    if now() + pause >= deadline then return denial end
    if account.budgets.is_stopping and once.suspension_of(registry.HUB, id) then core.kill(pid, "kill") end
    core.sleep(pause)
    pause = PAUSES:after(pause)
    denial = lease:take_call(id, pid)
  end
end

--- Takes the memory of a route's cast, or says why not.
---@param lease phub.gateway.lease  an empty one
---@param body string  the packed message
---@return string?
function admission.begin_cast(lease, body)
  return lease:take_cast(math.min(REQUEST_BYTES + #body * TEXT_FACTOR, MAX_REQUEST_BYTES // 2))
end

-- ---- stopping ------------------------------------------------------------------------------------

-- The end of a request's process closes its connection. That tells the client, truly, that the outcome is unknown.
---@param budgets phub.gateway.budgets
local function end_needless_waits(budgets)
  for lease, pid in next, budgets.waiting do
    if lease.is_abandoned or lease.actor and once.suspension_of(registry.HUB, lease.actor --[[@as string]]) then
      budgets.waiting[lease] = nil
      core.kill(pid, "kill")
    end
  end
end

---@param budgets phub.gateway.budgets
---@param deadline number
local function await_sockets(budgets, deadline)
  while budgets.sockets > 0 and now() < deadline do core.sleep(STOP_POLL_MS) end
  core.yield() -- the keeper of the last callback's functions begins to count
end

--- Stops a server. The requests in progress are finished, except for those to a suspended actor.
---@param server phub.httpd.server
---@param config phub.gateway.config  of the server
---@param grace number  ms for which idle connections may still begin a request
function admission.stop(server, config, grace)
  local budgets = config.budgets
  local idle_until = now() + grace
  local deadline = idle_until + config.timeout
  -- A socket may have to finish a callback, answer a message that it has read, and run `closed`.
  if budgets.sockets > 0 then deadline = deadline + 2 * config.timeout end
  budgets.is_stopping = true
  core.spawn(function()
    while budgets.is_stopping do
      end_needless_waits(budgets)
      core.sleep(STOP_POLL_MS)
    end
  end)
  server:drain()
  await_sockets(budgets, deadline) -- before `stop`, which cuts all connections after one timeout
  server:stop(math.max(idle_until - now(), 0))
  one_way.await(config, deadline)
  budgets.is_stopping = false
  end_needless_waits(budgets)
end

return admission
