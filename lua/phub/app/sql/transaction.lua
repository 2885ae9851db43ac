-- Repeats a transaction until its outcome is certain.
--
-- Each attempt claims the step's id first, and commits the outcome with the claim. A failure is sealed in the same way,
-- by a further attempt that runs no function. Whichever outcome is committed first holds for all attempts on all nodes.
local backoff = require "phub.internal.backoff"
local core = require "phub.core"
local observe = require "phub.app.sql.observe"
local once = require "phub.app.once"
local statements = require "phub.app.sql.statements"

local transactions = {}

---@class phub.sql.work
---@field driver phub.sql.driver
---@field step phub.once.transaction
---@field fn fun(tx: phub.sql.transaction): ...
---@field isolation string
---@field progress "unsent"|"uncommitted"|"in_doubt"  of the attempt that has come furthest
---@field failure? string  the packed outcome that has to be sealed
---@field losses integer  attempts that have lost their connection after the function had begun
---@field began number

---@class phub.sql.transaction
---@field package session? phub.sql.session  while the function runs
---@field package waiter lightuserdata  of the function, which must not return during a statement
---@field package error? phub.error  of a statement. It stays, also if the function catches it
local Transaction = { __name = "phub.sql.transaction" }
Transaction.__index = Transaction

local MAX_LOSSES, WARNING_MS, QUEUE_MS = 3, 10000, 1000
local PAUSES = backoff(4, 1000)
local IS_LOST = { noconnection = true, timeout = true }
local IS_CONFLICT = { ["40001"] = true, ["40P01"] = true }
local IS_LOCK_TIMEOUT = { ["57014"] = true, ["55P03"] = true }
local EXPIRED = "the outcome of %s is unknown, because it is older than phub_sql.horizon, and its claim may have " ..
  "been pruned. Look for its rows in the database, and then use phub abandon"
local ERASED = "the outcome of %s is unknown, because an erasure of an actor with this id has cleared it. " ..
  "Look for its rows in the database, and then use phub abandon"
local STALLED = "the function of the transaction keeps taking too long between two statements"
local CUT_OFF = "the transaction was cut off %d times, and has written nothing: %s"

local warns_at = 0

local function is_transient(err) return IS_LOST[err.code] or IS_CONFLICT[err.sqlstate] end

--- Runs one statement. An SQL error ends the function of the transaction.
---@param text string
---@param ... any  the values of $1, $2 and so on
---@return phub.sql.row[] rows
---@return integer count  of the rows that it has returned or changed
function Transaction:query(text, ...)
  if getmetatable(self) ~= Transaction then statements.raise "write tx:query(...), with a colon" end
  if not self.session then statements.raise "the transaction has ended: use tx only inside the function of once" end
  if self.error then error(self.error, 0) end
  core.check_wait()
  if core.waiter() ~= self.waiter then
    statements.raise "the function of once would not wait for this coroutine's query: use process.wrap"
  end
  local rows, count = self.session:query(statements.new(text, ...))
  if rows then return rows, count end
  self.error = count
  error(self.error, 0)
end

-- ---- Outcomes. The database stores them packed, so later releases have to read this form.

---@param work phub.sql.work
local function with_patch(work, outcome)
  work.step:add_patch(outcome, work.driver.settings.max_size)
  return outcome
end

local function raised(work, err)
  return once.pack(with_patch(work, { error = once.portable(err), is_rolled_back = true }), "the error")
end

local function returned(work, results, is_rolled_back)
  local reply, err = core.once_pack(results, "the transaction's results")
  if not reply then return nil, err end
  local outcome = with_patch(work, { reply = reply, is_rolled_back = is_rolled_back })
  return core.once_pack(outcome, "the transaction's results")
end

local function failed(work, err)
  if err.code == "invalid_argument" then return raised(work, err) end
  return (returned(work, table.pack(nil, err), true))
end

--- What an erasure stores instead of an outcome. The transaction may have written, so this must not read as rolled back.
--- 0.9.0 raises the error, and does not repeat the transaction either.
---@return string
function transactions.erased_outcome()
  return once.pack({ error = ERASED:format "a transaction", is_erased = true }, "the error")
end

-- ---- Attempts

-- Returns the outcome to commit, or an error. Returns neither if the function itself has failed.
---@param work phub.sql.work
local function call_function(work, session)
  local tx = setmetatable({ session = session, waiter = core.waiter() }, Transaction)
  local results = table.pack(work.step:call(work.fn, tx))
  tx.session = nil
  if tx.error then return nil, tx.error end
  if not results[1] then
    work.failure = raised(work, results[2])
    return nil
  end
  results = results.n == 1 and table.pack(true) or table.pack(table.unpack(results, 2, results.n))
  local is_refusal = results[1] == nil and results[2] ~= nil
  local outcome, err = returned(work, results, is_refusal or nil)
  local max_size = work.driver.settings.max_size
  if outcome and #outcome > max_size then
    return nil, core.error("too_large", ("the function's results exceed max_size of %d bytes"):format(max_size))
  end
  if outcome and not is_refusal then return outcome end
  work.failure = outcome or raised(work, err)
end

-- An outcome that was found is committed again, because its first commit may not have reached a synchronous standby.
---@param work phub.sql.work
local function complete(work, session, claim)
  local outcome, err = claim.outcome or work.failure, nil
  if not outcome then outcome, err = call_function(work, session) end
  if outcome then
    work.progress = "in_doubt"
    err = select(2, session:commit(work.step, outcome))
    if not err then return outcome end
  end
  local has_idled = session.has_idled
  session:roll_back()
  if work.failure then return nil, err end
  ---@cast err -nil
  if IS_LOST[err.code] and not claim.outcome then work.losses = work.losses + 1 end
  if not is_transient(err) then
    work.failure = failed(work, err)
  elseif work.losses >= MAX_LOSSES then
    local cut_off = core.error(err.code, CUT_OFF:format(work.losses, err.message))
    work.failure = failed(work, has_idled and core.error("timeout", STALLED) or cut_off)
  end
  return nil, err
end

-- Shows why the step waits, and lets a stop or a move go ahead.
local function pause(work, ms, cause, is_quiet)
  if not is_quiet and core.now() >= warns_at then
    warns_at = core.now() + WARNING_MS
    work.step:warn(("repeats %s until its outcome is known: %s"):format(work.step.name, cause))
  end
  work.step:pause(ms, cause)
end

local function is_recent(work) return core.now() - work.began < WARNING_MS end

local function connect(work, session)
  while true do
    local _, err = session:connect(QUEUE_MS)
    if not err or err.code ~= "timeout" then return err end
    pause(work, 0, err.message, is_recent(work))
  end
end

---@param work phub.sql.work
---@return string? outcome  nil if another attempt has to follow
---@return phub.error?
local function attempt(work)
  local session <close> = work.driver:session(function(cause) pause(work, 0, cause) end)
  local err = connect(work, session)
  if err then return work.progress == "unsent" and failed(work, err) or nil, err end
  if work.progress == "unsent" then work.progress = "uncommitted" end
  local claim, problem = session:claim(work.step, work.isolation)
  if problem then
    local must_wait = work.progress == "in_doubt" or is_transient(problem) or IS_LOCK_TIMEOUT[problem.sqlstate]
    return not must_wait and failed(work, problem) or nil, problem
  end
  if assert(claim).is_expired then error(EXPIRED:format(work.step.name), 0) end
  return complete(work, session, claim)
end

local function back_off(work, number, err)
  local is_ordinary = IS_CONFLICT[err.sqlstate] and is_recent(work)
  pause(work, 1 + core.once_random() % PAUSES:nth(number), err.message, is_ordinary)
end

---@param step phub.once.transaction
---@param packed string
---@return phub.once.outcome
local function known_outcome(step, packed)
  local outcome = assert(core.once_unpack(packed))
  if outcome.is_erased then error(ERASED:format(step.name), 0) end
  return outcome
end

--- Raises only if the outcome is unknown.
---@param driver phub.sql.driver
---@param step phub.once.transaction
---@param fn fun(tx: phub.sql.transaction): ...
---@param isolation string
---@return phub.once.outcome
function transactions.settle(driver, step, fn, isolation)
  local work = { driver = driver, step = step, fn = fn, isolation = isolation, losses = 0, began = core.now(),
    progress = step.is_new and "unsent" or "in_doubt" }
  local number = 0
  while true do
    number = number + 1
    local failure = work.failure
    local outcome, err = observe("once", step.name, attempt, work)
    if outcome then return known_outcome(step, outcome) end
    local has_just_failed = work.failure ~= failure
    if not has_just_failed then back_off(work, number, err) end
  end
end

return transactions
