-- Asks `allow` for open watches: every 30 s, and for each state if it takes one (doc/dev/live_design.md).
--
-- Watches with equal actor, action and claims share a grant. Its checks run one at a time, outside feeds and writers,
-- so a slow `allow` delays no other grant.
local core = require "phub.app.core"
local json = require "phub.json"
local new_pool = require "phub.app.gateway.live.pool"
local permission = require "phub.app.gateway.auth.permission"
local snapshots = require "phub.app.gateway.live.snapshots"
local undecided = require "phub.app.gateway.auth.undecided"
local watchdog = require "phub.app.actor.base.watchdog"

local grants = {}

local TICK_MS = 500
local TIMEOUT_MS = 10000
local PERIOD, FIRST_CHECK, RETRY = 60, 10, 3 -- in ticks

---@alias phub.gateway.verdict "allowed"|"denied"|"undecided"|"pending"  the last only after a renewal: events queue up

---@class phub.gateway.claims
---@field user phub.gateway.user  as in the token
---@field digest string

---@class phub.gateway.grant
---@field package key string
---@field package def phub.actor.definition
---@field package name string
---@field package action string
---@field package user phub.gateway.user
---@field package number integer  spreads the checks over time
---@field package watches table<phub.gateway.watch, true>
---@field package waiting table<phub.gateway.watch, phub.gateway.snapshot|false>  false if `allow` takes no state
---@field package judged table<phub.gateway.watch, phub.gateway.snapshot|false>  the same, of the checks in progress
---@field package is_busy boolean  it is in the pool
---@field package due? integer  the tick of the next repeated check
---@field package revision? string  to which `verdict` applies
---@field package verdict? phub.gateway.verdict
local Grant = {}
Grant.__index = Grant

local by_key = {}   ---@type table<string, phub.gateway.grant>
local by_tick = {}  ---@type table<integer, table<phub.gateway.grant, true>>
local ticker        ---@type phub.pid?
local pool          ---@type phub.gateway.pool
local created = 0

---@return integer
local function current_tick() return math.floor(core.now() / TICK_MS) end

---@package
---@param due? integer
function Grant:set_due(due)
  local former = by_tick[self.due]
  if former then former[self] = nil end
  self.due = due
  if not due then return end
  by_tick[due] = by_tick[due] or {}
  by_tick[due][self] = true
end

---@package
---@param ticks integer
function Grant:repeat_within(ticks)
  local due = current_tick() + ticks
  if self.due and due < self.due then self:set_due(due) end
end

--- After an undecided check.
function Grant:retry() self:repeat_within(RETRY + self.number % RETRY) end

--- Asks `allow` in the calling process, which is killed if that takes too long.
---@param state? table|false
---@return phub.gateway.verdict
function Grant:check(state)
  local pid = watchdog.begin_limit({}, core.now() + TIMEOUT_MS, undecided.overdue, self.def)
  local denial = permission.check(permission.copy_of(self.user), self.def, self.name, self.action, state)
  watchdog.end_limit(pid)
  if not denial then return "allowed" end
  return denial.status == 503 and "undecided" or "denied"
end

--- Answers the watches that wait for this snapshot's revision.
---@package
---@param sample phub.gateway.snapshot|false
function Grant:judge(sample)
  local revision, state
  if sample then revision, state = sample.revision, sample.state end
  if not revision or revision ~= self.revision then
    self.revision = revision -- a watch that joins during the check resets it
    self.verdict = self:check(state)
  end
  local verdict, judged = assert(self.verdict), self.judged
  if verdict == "undecided" then self:retry() end
  for watch, snapshot in next, judged do
    if not snapshot or snapshot.revision == revision then
      judged[watch] = nil
      if snapshot then snapshots.revive(snapshot, state or false) end
      watch:apply(verdict, snapshot or nil)
    end
  end
end

---@param self phub.gateway.grant
local function finish(self)
  self.is_busy = next(self.waiting) ~= nil
  if self.is_busy then pool.add(self) end
end

---@param self phub.gateway.grant
local function serve(self)
  self.judged, self.waiting = self.waiting, self.judged
  while true do
    local watch, snapshot = next(self.judged)
    if not watch then return finish(self) end
    if snapshot and snapshot.state == nil then
      self.judged[watch] = nil
      watch:reread()
      -- A large state is read again for each repeated check, so the actor's grants take the same tick.
      self:repeat_within(PERIOD - (current_tick() + core.fingerprint(self.name, 0)) % PERIOD)
    else
      self:judge(snapshot or false)
    end
  end
end

---@param self phub.gateway.grant
local function abort(self)
  local judged = self.judged
  self.judged = {}
  self.revision = nil
  self:retry()
  finish(self)
  for watch, snapshot in next, judged do watch:apply("undecided", snapshot or nil) end
end

pool = new_pool(serve, abort)

--- The watch gets a verdict later, unless another request replaces this one before its check begins.
---@param watch phub.gateway.watch
---@param snapshot phub.gateway.snapshot|false
function Grant:request(watch, snapshot)
  self.waiting[watch] = snapshot
  if self.is_busy then return end
  pool.add(self)
  self.is_busy = true
end

---@param watch phub.gateway.watch  gets no verdict for its requests so far
function Grant:cancel(watch)
  self.waiting[watch] = nil
  self.judged[watch] = nil
end

---@package
function Grant:repeat_check()
  self:set_due(current_tick() + PERIOD)
  self.revision = nil
  for watch in next, self.watches do
    if watch.latest or not self.def.allow_takes_state then self:request(watch, watch.latest or false) end
  end
end

local function tick()
  local now, due = current_tick(), {}
  for at in next, by_tick do
    if at <= now then table.insert(due, at) end
  end
  for _, at in ipairs(due) do
    for grant in next, by_tick[at] do grant:repeat_check() end
    by_tick[at] = nil
  end
  pool.wake()
end

-- A lack of memory must not end the checks. What a tick has left undone stays due.
local function run_ticker()
  while next(by_key) do
    pcall(core.sleep, TICK_MS)
    local ok, err = pcall(tick)
    if not ok then pcall(core.log, "error", "gateway: the repeated checks of allow are delayed: " .. core.text(err)) end
  end
  ticker = nil
  by_tick = {}
end

--- Call before `allow` or `view` can change the user.
---@param user? phub.gateway.user
---@return phub.gateway.claims?
function grants.claims_of(user)
  if not user then return nil end
  local text = json.encode(user) or core.random_bytes(32)
  return { user = assert(permission.copy_of(user)), digest = core.digest("sha256", text) }
end

---@param watch phub.gateway.watch
---@param claims phub.gateway.claims
---@param action string
---@return phub.gateway.grant
function grants.join(watch, claims, action)
  if not (ticker and core.alive(ticker)) then ticker = assert(core.spawn(run_ticker)) end
  local source = watch.source
  local key = claims.digest .. action .. " " .. source.id
  local self = by_key[key]
  if not self then
    created = created + 1
    self = setmetatable({
      key = key, def = source.def, name = source.name, action = action, user = claims.user, number = created,
      watches = {}, waiting = {}, judged = {}, is_busy = false,
    }, Grant)
    self:set_due(current_tick() + PERIOD - created * 19 % (PERIOD - FIRST_CHECK))
    by_key[key] = self
  end
  self.watches[watch] = true
  self.revision = nil -- `allow` may depend on more than the state
  return self
end

---@param watch phub.gateway.watch
function Grant:leave(watch)
  self:cancel(watch)
  self.watches[watch] = nil
  if next(self.watches) then return end
  self:set_due(nil)
  by_key[self.key] = nil
end

return grants
