-- Futures: values that come later, for any number of waiters.
require "phub.internal.lua_version"
local async = require "phub.internal.async"
local callable = require "phub.internal.callable"
local closing = require "phub.internal.closing"
local core = require "phub.core"
require "phub.internal.error"
local senders = require "phub.internal.senders"
local unread = require "phub.internal.unread"

---@class phub.future.object
---@field state? "resolved"|"rejected"
---@overload fun(timeout?: number): any, any
local Future = { job = false, make = false, waiters = false, watchers = false } -- defaults spare the __index below
Future.__index = Future
Future.__name = "phub.future"

-- Asked of a future, these fields and methods of its value are nil: who asks has forgotten to await it.
local OF_VALUES = {}
for name in ("status started stopped errors rollback format first cids pid pids node nodes"):gmatch "%a+" do
  OF_VALUES[name] = true
end

setmetatable(Future, { __index = function(_, key)
  if OF_VALUES[key] then error(("a future has no field '%s', but its value may: await it first"):format(key), 2) end
end })

local future = {
  --- What a coroutine that is not phub's own yields to its resumer while it waits.
  waiting = core.waiting,
}

--- As `coroutine.resume`, for a scheduler or a game loop. A wait acts like `coroutine.yield(future.waiting)`, so only
--- the next resume continues the coroutine.
---@type fun(co: thread, ...: any): boolean, ...
future.resume = core.resume_step

function Future:__tostring()
  return ("phub.future: %s"):format(self.state or "waiting")
end

---@param mistake? nil  in JavaScript, a function that completes the promise
---@return phub.future.object
function future.new(mistake)
  if type(mistake) == "function" then
    error("bad argument #1 to 'new' (it never calls a function: complete the future with :resolve or :reject)", 2)
  end
  return core.future_new()
end

--- Runs fn(...) in a new process, which ends with the calling one. The arguments are copied.
--- The future gets the first result, or fails: with the `err` of `nil, err`, with `raised`, or with `exit`.
---@param fn fun(...): any, any
---@param ... any
---@return phub.future.object
function future.async(fn, ...)
  if not callable.is(fn) then error(("bad argument #1 to 'async' (function expected, got %s)"):format(type(fn)), 2) end
  return async.start("future.async", fn, ...)
end

--- Is it a future?
---@param value any
---@return boolean
function future.is(value)
  return getmetatable(value) == Future
end

local function check(fut, name, arg)
  if getmetatable(fut) ~= Future then
    local hint = arg == 1 and " (call a future's methods with a colon)" or ""
    if type(fut) == "string" and fut:find "_initiated$" then hint = " (for a future, pass awaitable = true)" end
    error(("bad argument #%d to '%s' (future expected, got %s)%s"):format(arg, name, type(fut), hint), 3)
  end
end

local function check_ms(timeout, name, arg)
  if timeout == nil or type(timeout) == "number" and timeout >= 0 then return end
  error(("bad argument #%d to '%s' (milliseconds expected, a number of at least 0, got %s)"):format(arg, name,
    type(timeout) == "number" and tostring(timeout) or type(timeout)), 3)
end

local function read_error(fut)
  unread.note_read(fut)
  return fut.err
end

-- What a future that is done hands out: each time a table of its own where `make` can make one.
local function outcome(fut)
  if fut.state == "rejected" then return nil, read_error(fut) end
  if fut.make then return fut.make() end
  return fut.value
end

local function has_gone(list, item)
  return list.gone and list.gone[item]
end

-- Wakes the waiters (refs of parked waits) and calls the watchers (functions of this module, that do
-- not wait). When memory runs out in between, whoever tries again goes on with the rest.
local function tell(fut)
  local waiters, watchers = fut.waiters, fut.watchers
  if waiters then
    for i = 1, #waiters do core.wake(waiters[i]) end -- does nothing where the wait has ended
    fut.waiters = nil
  end
  if not watchers then return end
  for i = 1, #watchers do
    if watchers[i] and not has_gone(watchers, watchers[i]) then watchers[i](fut) end
    watchers[i] = false -- told
  end
  fut.watchers = nil
end

local function done(fut, state)
  fut.state = state
  tell(fut)
  return true
end

--- Resolves it. False when it is done already.
---@param value any
---@return boolean
function Future:resolve(value)
  check(self, "resolve", 1)
  if self.state then return tell(self) or false end
  self.value = value
  return done(self, "resolved")
end

--- Rejects it. False when it is done already.
---@param err any  not nil
---@return boolean
function Future:reject(err)
  check(self, "reject", 1)
  if err == nil then error("bad argument #1 to 'reject' (an error expected)", 2) end
  if self.state then return tell(self) or false end
  self.err = err
  return done(self, "rejected")
end

--- Kills the function of `future.async` or `node.async`, and rejects the future with `cancelled`.
---@return boolean  false when it is done already
function Future:cancel()
  check(self, "cancel", 1)
  local job = self.job
  if job then return async.cancel(job) end
  if self.state then return false end
  local reason = "only a future of future.async or node.async has work to cancel: complete another one with :reject"
  error(("bad argument #1 to 'cancel' (%s)"):format(reason), 2)
end

function Future:__close()
  local job = self.job
  if job then async.cancel(job) end
end

-- Somebody has found the future not done, and goes on without it. A journal records that (once/effects/starts_and_stops.lua).
local function missed(fut)
  local on_miss = rawget(fut, "on_miss")
  if on_miss then on_miss() end
end

---@return boolean
function Future:is_done()
  check(self, "is_done", 1)
  if self.state == nil then core.turn() end
  if self.state then return true end
  missed(self)
  return false
end

local function watch(fut, fn)
  fut.watchers = fut.watchers or {}
  table.insert(fut.watchers, fn)
end

-- A wait that ran out takes itself from the list: a future that many ask in vain must not grow. What has
-- gone is swept once it is half of the list, so that thousands may go at once.
local function forget(list, item)
  list.gone = list.gone or {}
  list.gone[item] = true
  list.left = (list.left or 0) + 1
  if list.left * 2 < #list then return end
  local kept = 0
  for i = 1, #list do
    local entry = list[i]
    list[i] = nil
    if not list.gone[entry] then
      kept = kept + 1
      list[kept] = entry
    end
  end
  list.gone, list.left = nil, nil
end

--- Waits for it.
---@param timeout? number  ms, default for ever
---@return any value  or nil
---@return any err  what it was rejected with, or { code = "timeout" }
function Future:await(timeout)
  check(self, "await", 1)
  check_ms(timeout, "await", 1)
  if not self.state then
    local waiters = self.waiters or { nil } -- room for one
    self.waiters = waiters
    local job = self.job
    local in_time, ref = (job and async.park or core.park)(waiters, timeout, job)
    if not in_time and not self.state then
      forget(waiters, ref)
      missed(self)
      local deadlock = job and core.async_circle(job.worker)
      return nil, core.error("timeout", "the future is not done in time" .. (deadlock and ": " .. deadlock or ""))
    end
  end
  return outcome(self)
end

-- ProcessHub returns a function for `async_wait`, which ported programs call.
Future.__call = Future.await

--- Calls fn(value, err) once it is done, later, in a process of its own.
---@param fn fun(value: any, err: any)
function Future:on_done(fn)
  check(self, "on_done", 1)
  if not callable.is(fn) then
    error(("bad argument #1 to 'on_done' (function expected, got %s)"):format(type(fn)), 2)
  end
  local sender = senders.current() -- rather than that of the process which completes the future
  if sender then sender:note_spawn() end
  local job = self.job
  if job then async.observe(job) end
  local function call(fut)
    local pid = core.spawn(function() fn(outcome(fut)) end)
    if pid then senders.assign(pid, sender) end
  end
  if self.state then call(self) else watch(self, call) end
end

--- Waits for f. A call's `nil, err` passes through: `future.await(hub:start_child(...))`.
---@param f phub.future.object?
---@param err? any
---@return any value
---@return any err  `invalid_argument` for what is no future
function future.await(f, err)
  if getmetatable(f) == Future then return f:await() end
  if f == nil and err ~= nil then return nil, err end
  return nil, core.error("invalid_argument", "a future expected, got " .. type(f))
end

-- True for a single future, and for a table with a future outside its list part, for which nothing would wait.
local function hides_futures(list)
  if getmetatable(list) == Future then return true end
  local length = #list
  for key, value in core.unordered_next, list do
    local is_listed = math.type(key) == "integer" and key >= 1 and key <= length
    if not is_listed and getmetatable(value) == Future then return true end
  end
  return false
end

local function check_list(list, name)
  if type(list) ~= "table" then
    error(("bad argument #1 to '%s' (list of futures expected, got %s)"):format(name, type(list)), 3)
  end
  if hides_futures(list) then
    error(("bad argument #1 to '%s' (list of futures expected, as in { a, b }, without names or gaps)"):format(name), 3)
  end
  for i = 1, #list do
    if getmetatable(list[i]) ~= Future then
      return nil, core.error("invalid_argument",
        ("item %d: a future expected, got %s"):format(i, type(list[i])))
    end
  end
  return true
end

-- What one wait has hung on futures, taken off however it ends: its process may be killed.
local Hooks = {
  __close = function(hooks)
    for fut, fns in pairs(hooks) do
      for _, fn in ipairs(fns) do
        if fut.watchers then forget(fut.watchers, fn) end
      end
    end
  end,
}

-- Waits until `looks(i, fut)` has answered something for one of the futures that are done; it is asked
-- about each future once.
local function until_one_with(hooks, list, timeout, is_any, looks)
  local waiters, answer = {}, nil
  for i = 1, #list do
    local fut = list[i]
    local function hook(f)
      answer = answer or looks(i, f)
      if answer then core.wake(waiters[1]) end
    end
    if fut.state then
      answer = looks(i, fut)
      if answer then break end
    else
      watch(fut, hook)
      hooks[fut] = hooks[fut] or {}
      table.insert(hooks[fut], hook)
    end
  end
  if answer then async.note_awaited(list) else async.park_for_list(waiters, timeout, list, is_any) end
  local result = answer -- a future that is missed may be done afterwards
  for i = 1, #list do
    if not list[i].state then missed(list[i]) end
  end
  return result
end

local function until_one(...) return closing(setmetatable({}, Hooks), until_one_with, ...) end

local function timed_out()
  return nil, core.error("timeout", "the futures are not done in time")
end

-- An error with the place in the list: a table is not changed, as others have it too.
local function at_index(err, i)
  if type(err) ~= "table" then
    local e = core.error("rejected", tostring(err))
    e.reason, e.index = err, i
    return e
  end
  local copy = setmetatable({}, getmetatable(err))
  for k, v in pairs(err) do copy[k] = v end
  copy.index = i
  return copy
end

-- What the futures of the list came to; a list with a hole says how long it is.
local function values_of(list)
  local values = {}
  for i = 1, #list do
    values[i] = outcome(list[i])
    if values[i] == nil then values.n = #list end
  end
  return values
end

--- Waits for all of them.
---@param list phub.future.object[]
---@param timeout? number  ms, default for ever
---@return any[]? values  in order; with a field `n` when one of them is nil
---@return any err  the first error, with `err.index`; or `timeout`
function future.all(list, timeout)
  check_ms(timeout, "all", 2)
  local ok, bad = check_list(list, "all")
  if not ok then return nil, bad end
  local left = #list
  if left == 0 then return {} end
  local failed = until_one(list, timeout, false, function(i, fut)
    left = left - 1
    if fut.state == "rejected" then return i end
    return left == 0 and 0
  end)
  if not failed then return timed_out() end
  if failed > 0 then return nil, at_index(read_error(list[failed]), failed) end
  return values_of(list)
end

--- Waits for the first value.
---@param list phub.future.object[]  at least one
---@param timeout? number  ms, default for ever
---@return any value  of the first that is resolved
---@return any err  when all were rejected: the last one's error, with `err.index`; or `timeout`
function future.any(list, timeout)
  check_ms(timeout, "any", 2)
  local ok, bad = check_list(list, "any")
  if not ok then return nil, bad end
  local left = #list
  if left == 0 then return nil, core.error("invalid_argument", "an empty list") end
  local first = until_one(list, timeout, true, function(i, fut)
    left = left - 1
    return (fut.state == "resolved" or left == 0) and i
  end)
  if not first then return timed_out() end
  local fut = list[first]
  if fut.state == "rejected" then return nil, at_index(read_error(fut), first) end
  return outcome(fut)
end

-- A start has failed. Its future may still resolve, with a result that holds the errors.
local function expect_read(fut, owner, failure)
  unread.watch(fut, failure, "a start", owner)
  watch(fut, function()
    local make = fut.make
    if not make then return end
    function fut.make()
      unread.note_read(fut)
      return make()
    end
  end)
end

local function settle(fut, value, second)
  if fut.state then return tell(fut) end
  if second == nil then
    fut.value = value
  elseif second == true then
    fut.make = value
  else
    fut.err = second
    return done(fut, "rejected")
  end
  done(fut, "resolved")
end

-- For the core: see future.c there.
core.future_class(Future, settle, expect_read)

return future
