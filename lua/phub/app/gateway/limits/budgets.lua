-- Counts everything that a request can hold, and refuses requests beyond a user's budget or a limit of the gateway.
--
-- Each user has an account, the strangers of a route share one, and so do all backends. A request, a stream or a batch of
-- stored keys holds its resources in a lease on that account, whatever its transport. An account exists while it has leases.
--
-- Two rules apply to every account but the backends':
--   * It gets more of a resource only while it holds less than its budget.
--   * Of a limit, it leaves an eighth to the backends, and at least as much as it holds to the other users. So one greedy
--     user gets under half of a limit, two get under a third each, and a newcomer always finds room.
local core = require "phub.app.core"
local failure = require "phub.app.gateway.base.failure"
local metrics = require "phub.app.gateway.base.metrics"
local schema = require "phub.internal.schema"

---@class phub.gateway.budget_options  for each user
---@field calls? integer  requests in progress; default 256
---@field call_bytes? integer  their estimated memory; default 96 MiB
---@field key_bytes? integer  stored keys with their replies; default 64 MiB
---@field streams? integer  default 256
---@field watches? integer  actors that these streams watch; default 5000
---@field unsent_bytes? integer  responses and views that wait for the client; default 32 MiB

---@alias phub.gateway.resource "calls"|"call_bytes"|"cast_bytes"|"key_bytes"|"streams"|"watches"|"unsent_bytes"

---@class phub.gateway.amounts  what a lease, an account or a gateway holds
---@field calls integer
---@field call_bytes integer
---@field cast_bytes integer  the part of call_bytes that pending casts hold
---@field key_bytes integer
---@field streams integer
---@field watches integer
---@field unsent_bytes integer

---@class phub.gateway.transport
---@field max_connections integer
---@field capacity? phub.httpd.capacity  nil without a server
---@field unsent fun(owner: integer): integer  the bytes that the HTTP server holds for the account with this number

---@class phub.gateway.budgets : phub.gateway.amounts
---@field transport phub.gateway.transport  set by the server
---@field budget phub.gateway.amounts  of each user
---@field unanswered table<string, integer>  calls, by the actor's id
---@field waiting table<phub.gateway.lease, phub.pid>  the leases of those calls, and the processes of their requests
---@field flows table<table, phub.gateway.flow>  for admission.lua
---@field sockets integer  of gateway.socket, until their `closed` has returned
---@field is_stopping? boolean  for admission.lua
---@field package max_calls integer
---@field package accounts table<any, phub.gateway.account>
---@field package unfinished_turns table<integer, number>  the ms that ended accounts had spent of their turns, by slot
local Budgets = { RULES = {} }
Budgets.__index = Budgets

---@class phub.gateway.account : phub.gateway.turn_taker, phub.gateway.amounts
---@field budgets phub.gateway.budgets
---@field number integer  identifies the account to the HTTP server
---@field is_backend boolean
---@field keys? table<integer, number>  for stored_keys.lua: when they expire, by fingerprint
---@field replies? table<integer, integer>  for stored_keys.lua: the bytes that were counted for their replies
---@field reply_bytes? table<phub.gateway.plan, integer>  for admission.lua, as are the slots
---@field read_slots? phub.gateway.slots
---@field find_slots? phub.gateway.slots
---@field handshake_slots? phub.gateway.slots
---@field package id any
---@field package leases integer
---@field package unanswered table<string, integer>  empty for the backends
local Account = {}
Account.__index = Account

---@class phub.gateway.lease : phub.gateway.amounts  is released by <close>
---@field account phub.gateway.account
---@field actor string|false  the id of the actor at which the lease counts as an unanswered call
---@field flow phub.gateway.flow|false  in which it counts as a request in progress
---@field waits_until? number  for the end of an overload, instead of being refused. Its request must hold a slot
---@field is_abandoned? boolean  no client waits for its call
---@field latest_casts? table<string, phub.gateway.cast>  of a request or a socket: see route/casts.lua
---@field read_ticket? phub.gateway.ticket  of its latest read
---@field private holds_more boolean  than `calls` and `call_bytes`
local Lease = { cast_bytes = 0, key_bytes = 0, streams = 0, watches = 0, unsent_bytes = 0 }
Lease.__index = Lease

local DEFAULTS = {
  calls = 256, call_bytes = 96 << 20, key_bytes = 64 << 20, streams = 256, watches = 5000, unsent_bytes = 32 << 20,
}
for name in pairs(DEFAULTS) do Budgets.RULES[name] = schema.integer(1, 1 << 50) end

local FURTHER_RESOURCES = { "cast_bytes", "key_bytes", "streams", "watches", "unsent_bytes" }
local MAX_CALL_BYTES, MAX_WATCHED = 256 << 20, 100000
local MAX_UNSENT_BYTES = 128 << 20 -- for the frames of gateway.socket
local TURN_SLOTS = 1024 -- accounts are hashed to them. A collision costs a user at most one short pause
local BACKENDS = {}
local SEED = core.once_random()

-- ---- limits --------------------------------------------------------------------------------------

---@param limit integer
---@return integer
local function backend_share(limit) return (limit + 6) // 8 end

--- A large amount must leave as much as it takes, also a backend's, so that it cannot keep small ones out.
---@param account phub.gateway.account
---@param name string  of the limit
---@param limit integer
---@param used integer  by all accounts
---@param own integer  by this account
---@param amount integer
---@return phub.gateway.failure?
local function check_limit(account, name, limit, used, own, amount)
  local free = limit - used - amount
  local reserve = amount - 1
  local whose = "the gateway's"
  if free >= reserve then
    if account.is_backend then return nil end
    if free >= reserve + own + backend_share(limit) then return nil end
    whose = "this user's share of the gateway's"
  end
  return failure.did_not_run(("%s limit %s is used up"):format(whose, name))
end

--- True if max_connections leaves no room even for a user who holds nothing.
---@return boolean
function Budgets:is_full()
  local limit = self.transport.max_connections
  return self.calls + self.streams >= limit - backend_share(limit)
end

-- ---- accounts ------------------------------------------------------------------------------------

---@return string?  nil unless this is a user's account
function Account:sub() return type(self.id) == "string" and self.id or nil end

---@param resource phub.gateway.resource
---@return boolean
function Account:is_within_budget(resource)
  if self.is_backend then return true end
  local held = self[resource]
  if resource == "unsent_bytes" then held = held + self.budgets.transport.unsent(self.number) end
  return held < self.budgets.budget[resource]
end

--- True if a socket's callback may queue so many more bytes for this account's clients.
---@param bytes integer
---@return boolean
function Account:may_queue(bytes)
  return self.budgets.unsent_bytes + bytes <= MAX_UNSENT_BYTES and self:is_within_budget "unsent_bytes"
end

--- Refuses so many more connections beyond this account's share of max_connections, or returns nil.
---@param amount integer
---@return phub.gateway.failure?
function Account:check_connections(amount)
  local all = self.budgets
  local limit = all.transport.max_connections
  local own = self.calls + self.streams
  local denial = check_limit(self, "max_connections", limit, all.calls + all.streams, own, amount)
  local capacity = denial and all.transport.capacity
  if capacity and all:is_full() then capacity:note_full() end
  return denial
end

--- Refuses a request that needs `amount` more of the resource, or returns nil.
---@param resource phub.gateway.resource
---@param amount integer
---@return phub.gateway.failure?
function Account:check(resource, amount)
  local all = self.budgets
  if not (self.is_backend or self:is_within_budget(resource)) then
    local whose = self:sub() and "this user's" or "this route's"
    return failure.did_not_run(("%s budget %s (%d) is used up"):format(whose, resource, all.budget[resource]))
  end
  if resource == "call_bytes" then
    return check_limit(self, "on the memory of calls", MAX_CALL_BYTES, all.call_bytes, self.call_bytes, amount)
  elseif resource == "calls" or resource == "streams" then
    return self:check_connections(amount)
  elseif resource == "watches" then
    return check_limit(self, "on watched actors", MAX_WATCHED, metrics.watched_actors, self.watches, amount)
  end
end

--- Ends an account without leases. Its turn goes on in the user's next account. Otherwise each request that never waits,
--- such as one with an invalid body, would begin a new turn.
---@param account phub.gateway.account
local function end_account(account)
  local all = account.budgets
  all.accounts[account.id] = nil
  all.unfinished_turns[account.number % TURN_SLOTS] = account.spent
end

-- ---- leases --------------------------------------------------------------------------------------

--- Counts what is in use already, without a check. A negative amount releases.
---@param resource phub.gateway.resource
---@param amount integer
function Lease:add(resource, amount)
  local account = self.account
  local all = account.budgets
  if resource ~= "call_bytes" then self.holds_more = true end
  self[resource] = self[resource] + amount
  account[resource] = account[resource] + amount
  all[resource] = all[resource] + amount
end

--- Takes `amount` of the resource instead of what the lease has held of it, or refuses.
---@param resource phub.gateway.resource
---@param amount integer
---@return phub.gateway.failure?
function Lease:take(resource, amount)
  local held = self[resource]
  if held ~= 0 then self:add(resource, -held) end
  local denial = self.account:check(resource, amount)
  if not denial then self:add(resource, amount) end
  return denial
end

--- Counts an empty lease as a request in progress, or refuses.
---@param bytes integer
---@param flow? phub.gateway.flow
---@return phub.gateway.failure?
function Lease:take_request(bytes, flow)
  local account = self.account
  local all = account.budgets
  local calls, call_bytes = all.calls + 1, all.call_bytes + bytes
  -- A backend has no budgets, and always fits into the first half of a limit.
  local is_half_empty = calls + all.streams <= all.transport.max_connections // 2 and call_bytes <= MAX_CALL_BYTES // 2
  if not (account.is_backend and is_half_empty) then
    local denial = account:check("unsent_bytes", 0) or account:check("calls", 1) or account:check("call_bytes", bytes)
    if denial then return denial end
  end
  self.calls = 1
  self.call_bytes = bytes
  account.calls = account.calls + 1
  account.call_bytes = account.call_bytes + bytes
  all.calls = calls
  all.call_bytes = call_bytes
  if not flow then return end
  self.flow = flow
  flow.in_progress = flow.in_progress + 1
end

--- Counts the lease as an unanswered call to this actor, or refuses.
---@param id string
---@param pid phub.pid  of the request
---@param is_sent? boolean  the call can no longer be refused
---@return phub.gateway.failure?
function Lease:take_call(id, pid, is_sent)
  local account = self.account
  local all = account.budgets
  local used = all.unanswered[id] or 0
  if used > 0 and not is_sent then
    local denial = check_limit(account, "max_calls", all.max_calls, used, account.unanswered[id] or 0, 1)
    if denial then return denial end
  end
  all.waiting[self] = pid
  all.unanswered[id] = used + 1
  self.actor = id
  if not account.is_backend then account.unanswered[id] = (account.unanswered[id] or 0) + 1 end
end

--- Counts an empty lease as a pending cast, or says why not. Casts get half of the memory of calls, so that those to a
--- stuck actor keep no request out.
---@param bytes integer
---@return string?
function Lease:take_cast(bytes)
  local account = self.account
  local all = account.budgets
  local is_beyond_budget = not account.is_backend and account.cast_bytes >= all.budget.call_bytes // 2
  if is_beyond_budget then return "pending casts have used up their half of the budget call_bytes" end
  if check_limit(account, "on casts", MAX_CALL_BYTES // 2, all.cast_bytes, account.cast_bytes, bytes) then
    return "pending casts have used up their half of the gateway's memory for calls"
  end
  self:add("call_bytes", bytes)
  self:add("cast_bytes", bytes)
end

--- A new, empty lease on the same account, for what outlives this lease. Works on a closed lease too.
---@return phub.gateway.lease
function Lease:fork() return self.account.budgets:lease(self.account.id) end

---@param counts table<string, integer>
---@param id string
local function decrement(counts, id)
  local count = counts[id] or 0
  counts[id] = count > 1 and count - 1 or nil
end

function Lease:close()
  local account, flow, id, bytes = self.account, self.flow, self.actor, self.call_bytes
  local all = account.budgets
  account.calls = account.calls - self.calls
  account.call_bytes = account.call_bytes - bytes
  all.calls = all.calls - self.calls
  all.call_bytes = all.call_bytes - bytes
  self.calls = nil -- so that a second close raises
  if flow then flow.in_progress = flow.in_progress - 1 end
  if id then
    all.waiting[self] = nil
    decrement(all.unanswered, id)
    if not account.is_backend then decrement(account.unanswered, id) end
  end
  if self.holds_more then
    for i = 1, #FURTHER_RESOURCES do
      local resource = FURTHER_RESOURCES[i]
      if self[resource] ~= 0 then self:add(resource, -self[resource]) end
    end
  end
  account.leases = account.leases - 1
  if account.leases == 0 and not account.is_backend then end_account(account) end
end
Lease.__close = Lease.close

-- ---- one gateway ---------------------------------------------------------------------------------

---@param given? phub.gateway.budget_options
---@param max_calls integer
---@return phub.gateway.budgets
function Budgets.new(given, max_calls)
  local self = {
    budget = {}, max_calls = max_calls, accounts = {}, unfinished_turns = {}, unanswered = {}, waiting = {}, flows = {},
    sockets = 0, cast_bytes = 0,
  }
  for name, default in pairs(DEFAULTS) do
    self.budget[name] = given and given[name] or default
    self[name] = 0
  end
  return setmetatable(self, Budgets)
end

---@param budgets phub.gateway.budgets
---@param id string|table
---@return phub.gateway.account
local function new_account(budgets, id)
  local number = core.fingerprint(tostring(id), type(id) == "string" and SEED or ~SEED)
  return setmetatable({
    budgets = budgets, id = id, number = number, is_backend = id == BACKENDS, leases = 0, unanswered = {},
    turn = 0, spent = budgets.unfinished_turns[number % TURN_SLOTS] or 0,
    calls = 0, call_bytes = 0, cast_bytes = 0, key_bytes = 0, streams = 0, watches = 0, unsent_bytes = 0,
  }, Account)
end

--- An empty lease.
---@param id string|table|nil  a user's `sub`, a route for its strangers, or nil for a backend
---@return phub.gateway.lease
function Budgets:lease(id)
  id = id or BACKENDS
  local account = self.accounts[id] or new_account(self, id)
  local lease = setmetatable({
    account = account, calls = 0, call_bytes = 0, actor = false, flow = false, holds_more = false,
  }, Lease)
  self.accounts[id] = account
  account.leases = account.leases + 1
  return lease
end

return Budgets
