-- Counts everything that a request can hold, and refuses requests beyond a user's budget or a limit of the gateway.
--
-- Each user has an account, the strangers of a route share one, and so do all backends. A request, a stream or a batch of
-- stored keys holds its resources in a lease on that account, whatever its transport. An account exists while it has leases.
--
-- Two rules apply to every account but the backends':
--   * It gets more of a resource only while it holds less than its budget.
--   * Of a limit, it leaves an eighth to the backends, and at least as much as it holds to the other users. So one greedy
--     user gets under half of a limit, two get under a third each, and a newcomer always finds room.
local core = require "phub.core"
local failure = require "phub.gateway.base.failure"
local metrics = require "phub.gateway.base.metrics"
local reclaim = require "phub.gateway.limits.reclaim"
local schema = require "phub.internal.schema"

---@class phub.gateway.budget_options  for each user
---@field calls? integer  requests in progress; default 256
---@field call_bytes? integer  their estimated memory; default 96 MiB
---@field key_bytes? integer  stored keys with their replies; default 64 MiB
---@field streams? integer  default 256
---@field watches? integer  actors that these streams watch; default 5000
---@field unsent_bytes? integer  responses and views that wait for the client; default 32 MiB

---@class phub.gateway.transport
---@field max_connections integer
---@field unsent fun(owner: integer): integer  the bytes that the HTTP server holds for the account with this number

---@class phub.gateway.budgets
---@field transport phub.gateway.transport  set by the server
---@field package budget table<string, integer>  by resource
---@field package max_calls integer
---@field package accounts table<any, phub.gateway.account>
---@field package total table<string, integer>  by resource
local Budgets = { RULES = {} }
Budgets.__index = Budgets

---@class phub.gateway.account : phub.gateway.turn_taker
---@field budgets phub.gateway.budgets
---@field number integer  identifies the account to the HTTP server
---@field is_backend boolean
---@field largest_reply integer  bytes; the estimate for replies that have not arrived (call.lua)
---@field keys? table<integer, number>  for stored_keys.lua: when they expire, by fingerprint
---@field replies? table<integer, integer>  for stored_keys.lua: the bytes that were counted for their replies
---@field read_slots? phub.gateway.read_slots  for read_slots.lua
---@field package id any
---@field package leases integer
---@field package held table<string, integer>  by resource
local Account = {}
Account.__index = Account

--- A resource is the name of a budget, or an actor's id, which stands for unanswered calls to that actor.
---@class phub.gateway.lease  is released by <close>
---@field account phub.gateway.account
---@field private amounts table<string, integer>  by resource
local Lease = {}
Lease.__index = Lease

local DEFAULTS = {
  calls = 256, call_bytes = 96 << 20, key_bytes = 64 << 20, streams = 256, watches = 5000, unsent_bytes = 32 << 20,
}
for name in pairs(DEFAULTS) do Budgets.RULES[name] = schema.integer(1, 1 << 50) end

local MAX_CALL_BYTES, MAX_WATCHED = 256 << 20, 100000
local WATCH_BYTES = 4096
local BACKENDS = {}
local SEED = core.once_random()

-- ---- limits --------------------------------------------------------------------------------------

--- The limit that a resource counts against, the use of that limit by all and by this account, and its name.
---@param account phub.gateway.account
---@param resource string
---@return integer? limit, integer used, integer own, string name
local function limit_of(account, resource)
  local budgets, held = account.budgets, account.held
  local total = budgets.total
  if resource == "calls" or resource == "streams" then
    local used, own = (total.calls or 0) + (total.streams or 0), (held.calls or 0) + (held.streams or 0)
    return budgets.transport.max_connections, used, own, "max_connections"
  end
  local used, own = total[resource] or 0, held[resource] or 0
  if resource == "call_bytes" then return MAX_CALL_BYTES, used, own, "on the memory of calls" end
  if resource == "watches" then return MAX_WATCHED, metrics.watched_actors, own, "on watched actors" end
  return not budgets.budget[resource] and budgets.max_calls or nil, used, own, "max_calls"
end

--- A large amount must leave as much as it takes, also a backend's, so that it cannot keep small ones out.
---@param account phub.gateway.account
---@param resource string
---@param amount integer
---@return phub.gateway.failure?
local function check_limit(account, resource, amount)
  local limit, used, own, name = limit_of(account, resource)
  if not limit then return nil end
  local free = limit - used - amount
  if free >= amount - 1 + (account.is_backend and 0 or own + (limit + 6) // 8) then return nil end
  local share = free >= amount - 1 and "this user's share of " or ""
  return failure.busy(("%sthe gateway's limit %s is used up, and this attempt did not run"):format(share, name))
end

-- ---- accounts ------------------------------------------------------------------------------------

---@return string?  nil unless this is a user's account
function Account:sub() return type(self.id) == "string" and self.id or nil end

---@param resource string
---@return boolean
function Account:is_within_budget(resource)
  local budget = not self.is_backend and self.budgets.budget[resource]
  if not budget then return true end
  local in_server = resource == "unsent_bytes" and self.budgets.transport.unsent(self.number) or 0
  return (self.held[resource] or 0) + in_server < budget
end

--- Refuses a request that needs `amount` more of the resource, or returns nil.
---@param resource string
---@param amount integer
---@return phub.gateway.failure?
function Account:check(resource, amount)
  if self:is_within_budget(resource) then return check_limit(self, resource, amount) end
  local whose = self:sub() and "this user's" or "this route's"
  return failure.busy(("%s budget %s (%d) is used up, and this attempt did not run"):format(
    whose, resource, self.budgets.budget[resource]))
end

-- ---- leases --------------------------------------------------------------------------------------

---@param counts table<string, integer>
---@param resource string
---@param change integer
local function add(counts, resource, change)
  local count = (counts[resource] or 0) + change
  counts[resource] = count ~= 0 and count or nil
end

--- Counts what is in use already, without a check. A negative amount releases.
---@param resource string
---@param amount integer
function Lease:add(resource, amount)
  local account = self.account
  add(self.amounts, resource, amount)
  add(account.held, resource, amount)
  add(account.budgets.total, resource, amount)
end

--- Takes `amount` of the resource instead of what the lease has held of it, or refuses.
---@param resource string
---@param amount integer
---@return phub.gateway.failure?
function Lease:take(resource, amount)
  local held = self.amounts[resource]
  if held then self:add(resource, -held) end
  local denial = self.account:check(resource, amount)
  if not denial then self:add(resource, amount) end
  return denial
end

--- Takes what every request needs before it is handled, or refuses.
---@param bytes integer  of its body
---@return phub.gateway.failure?
function Lease:admit(bytes)
  local denial = self.account:check("unsent_bytes", 0) or self:take("calls", 1)
  return denial or bytes > 0 and self:take("call_bytes", bytes) or nil
end

--- A new, empty lease on the same account, for what outlives this lease. Works on a closed lease too.
---@return phub.gateway.lease
function Lease:fork() return self.account.budgets:lease(self.account.id) end

function Lease:close()
  local account, amounts = self.account, self.amounts
  local budgets = account.budgets
  for resource, amount in next, amounts do
    add(account.held, resource, -amount)
    add(budgets.total, resource, -amount)
  end
  self.amounts, account.leases = nil, account.leases - 1
  if account.leases == 0 and not account.is_backend then budgets.accounts[account.id] = nil end
  reclaim.note((amounts.call_bytes or 0) + (amounts.key_bytes or 0) + (amounts.watches or 0) * WATCH_BYTES)
end
Lease.__close = Lease.close

-- ---- one gateway ---------------------------------------------------------------------------------

---@param given? phub.gateway.budget_options
---@param max_calls integer
---@return phub.gateway.budgets
function Budgets.new(given, max_calls)
  local budget = {}
  for name, default in pairs(DEFAULTS) do budget[name] = given and given[name] or default end
  return setmetatable({ budget = budget, max_calls = max_calls, accounts = {}, total = {} }, Budgets)
end

--- An empty lease.
---@param id string|table|nil  a user's `sub`, a route for its strangers, or nil for a backend
---@return phub.gateway.lease
function Budgets:lease(id)
  id = id or BACKENDS
  local account = self.accounts[id] or setmetatable({
    budgets = self, id = id, is_backend = id == BACKENDS, leases = 0, held = {}, largest_reply = 0, turn = 0, spent = 0,
    number = core.fingerprint(tostring(id), type(id) == "string" and SEED or ~SEED),
  }, Account)
  local lease = setmetatable({ account = account, amounts = {} }, Lease)
  self.accounts[id], account.leases = account, account.leases + 1
  return lease
end

return Budgets
