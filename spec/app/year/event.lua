-- An event that is under way: what an entry uses to act, to wait and to check.
local actor = require "phub.actor"
local command = require "spec.app.year.world.command"
local Faults = require "spec.app.year.world.faults"
local Random = require "phub.testing.random"

local CALL_MS, ANSWER_MS, FIRST_PAUSE_MS, LONGEST_PAUSE_MS = 5000, 15000, 250, 8000
local CALL_MESSAGES, WORK_MESSAGES = 30, 300 -- in a row, at most
local QUIET_MS = 60000

---@class year.event
---@field life year.life
---@field site year.site
---@field faults year.faults
---@field settings year.settings
---@field number integer
---@field entry? year.entry
---@field actors table<string, true>  the ids of those that it depends on
---@field called table<string, true>  and of those that one of its requests has depended on
---@field random phub.testing.random
---@field threads year.thread[]
---@field began number
---@field ended? number
---@field is_skipped? boolean
local Event = {}
Event.__index = Event

Event.PATIENCE = Faults.PATIENCE

---@param life year.life
---@param planned { number: integer, seed: integer, entry: year.entry?, given: table? }
---@return year.event
function Event.new(life, planned)
  local actors, given = {}, planned.given or {}
  for _, account in pairs { given.account, given.from, given.to } do actors["account:" .. account] = true end
  return setmetatable({
    life = life, site = life.site, faults = life.faults, settings = life.site.settings, began = life.site:now(),
    number = planned.number, entry = planned.entry, random = Random.new(planned.seed), threads = {}, actors = actors,
    called = {},
  }, Event)
end

function Event:depend_on_accounts()
  for account = 1, self.settings.accounts do self.actors["account:" .. account] = true end
end

--- The event for a request that also depends on this actor.
---@return year.event
function Event:with_actor(id)
  local actors = { [id] = true }
  self.called[id] = true
  for other in pairs(self.actors) do actors[other] = true end
  return setmetatable({ actors = actors }, { __index = self, __newindex = self })
end

--- The event for a request that may wait behind methods of its actor that sleep for so many ms.
---@return year.event
function Event:behind_sleeps(ms)
  return setmetatable({ patience = function() return self:patience() + ms end }, { __index = self, __newindex = self })
end

-- ---- Threads

function Event:now() return self.site:now() end

function Event:sleep(ms) self.site.threads:sleep(ms) end

function Event:await(condition, ms) return self.site.threads:await(condition, ms) end

--- Waits until a fault begins or ends, or for so many ms.
function Event:await_change(ms)
  local changed_at = self.faults.changed_at
  return self:await(function() return self.faults.changed_at > changed_at end, ms)
end

function Event:spawn(fn)
  local thread = self.site.threads:spawn(fn)
  table.insert(self.threads, thread)
  return thread
end

--- Runs fn(1, id) to fn(count, id) at once, and waits for all. Each id, such as "12.3", is unique in the life.
---@param fn fun(i: integer, id: string)
function Event:in_parallel(count, fn)
  local threads = {}
  for i = 1, count do threads[i] = self:spawn(function() fn(i, self.number .. "." .. i) end) end
  for _, thread in ipairs(threads) do self:await(function() return thread.is_over end) end
end

--- Ends an event that cannot happen now.
function Event:skip()
  self.is_skipped = true
  self.site.threads.exit()
end

-- ---- Checks

--- Checks something that only a loss can make false. Beyond the promise, that loss is noted and the thread ends.
---@param rule string  a format for the further arguments
function Event:check(condition, rule, ...) self:check_of(self.number, condition, rule, ...) end

--- The same, where the loss must have touched this actor, or the event with this number.
---@param subject string|integer
function Event:check_of(subject, condition, rule, ...)
  if condition then return end
  self.life:note_symptom(subject, rule, ...)
  self.site.threads.exit()
end

--- True if the promise lets none of the event's requests wait.
function Event:must_serve()
  for id in pairs(self.actors) do
    if self.faults:has_failing_row(id) then return false end
  end
  return self.faults:must_serve()
end

function Event:patience() return self.faults:allow(Event.PATIENCE, WORK_MESSAGES) end

--- True if there has been no fault since well before the event.
function Event:is_undisturbed()
  local faults = self.faults
  local has_had_none = faults.ended_at == 0 or faults.changed_at < self.began - QUIET_MS
  return has_had_none and faults:is_calm() and not next(faults.bad_disks) and faults:must_serve()
end

--- For how many ms after that time the cluster has had to serve without a change.
function Event:steady_since(time)
  return self:must_serve() and self:now() - math.max(time, self.faults.changed_at) or 0
end

--- True if no clock has been wrong, or ahead of the present, since the event began.
---@param ended? number  what has begun after this time does not count
---@param tolerance? number  nor does a clock that is wrong by fewer ms
function Event:has_right_clocks(ended, tolerance)
  for _, step in ipairs(self.faults.clock_steps) do
    local overlaps = step.right_at >= self.began and step.began <= (ended or math.huge)
    if overlaps and math.abs(step.offset) >= (tolerance or 0) then return false end
  end
  return true
end

--- Like `steady_since`, for what depends on timers, which are stored by the wall clock.
function Event:punctual_since(time) return self:steady_since(math.max(time, self.faults.clocks_right_at or 0)) end

--- Waits for something that takes up to `ms` in a cluster that serves.
---@param what string
function Event:expect(what, ms, condition)
  local began = self:now()
  while not condition() do
    local left, changed_at = ms + self:patience() - self:punctual_since(began), self.faults.changed_at
    if left <= 0 then self.life:fail("progress: %s has not happened", what) end
    local function is_news() return condition() or self.faults.changed_at > changed_at end
    self:await(is_news, self:must_serve() and left or nil)
  end
end

--- Like `expect`, for what only a request can show. Returns the probe's first true result.
---@param what string
function Event:poll(what, probe)
  local began, pause = self:now(), LONGEST_PAUSE_MS
  while true do
    local is_last = self:punctual_since(began) > self:patience()
    local result = probe()
    if result then return result end
    if is_last then self.life:fail("progress: %s has not happened", what) end
    pause = self:await_change(pause) and LONGEST_PAUSE_MS or 2 * pause
  end
end

-- ---- Requests

--- Repeats an attempt through random nodes until it has a result, which it must have while the cluster must serve.
---@param what string
---@param attempt fun(node: integer): any, any
---@param ms? number  gives up after so long
function Event:persist(what, attempt, ms)
  local began, pause = self:now(), FIRST_PAUSE_MS
  while self:now() <= began + (ms or math.huge) - self:call_timeout() do
    local is_last = self:steady_since(began) > self:patience()
    local nodes = is_last and self.faults:unaffected() or self.site:running()
    if nodes[1] then
      local node, changed_at = self.random:pick(nodes), self.faults.changed_at
      local result, err = attempt(node)
      if result then return result end
      if is_last and changed_at == self.faults.changed_at then
        self.life:fail("progress: %s fails on node %d: %s", what, node, err)
      end
    end
    pause = self:must_serve() and math.min(2 * pause, LONGEST_PAUSE_MS) or 4 * pause
    self:await_change(pause <= 100 * LONGEST_PAUSE_MS and pause or nil)
    pause = math.min(pause, 100 * LONGEST_PAUSE_MS)
  end
end

--- Runs fn(...) on a node.
function Event:request(node, fn, ...)
  return self.site:request(node, self.faults:allow(ANSWER_MS, CALL_MESSAGES), fn, ...)
end

function Event:call_timeout() return self.faults:allow(CALL_MS, CALL_MESSAGES) end

local function call(id, options, method, ...)
  local type, name = id:match "^(.-):(.*)$"
  local reference = actor(type)(name, options)
  return reference[method](reference, ...)
end

--- Makes one attempt at a call.
---@param id string  TYPE:NAME
---@param key? string
function Event:try(node, id, key, method, ...)
  local options = { timeout = self:call_timeout(), key = key, key_lifetime = key and self.settings.key_lifetime }
  local result, err = self:request(node, call, id, options, method, ...)
  self.site.cluster:note(("%s %s %s: %s"):format(id, method, key or "", err or "ok"), node)
  return result, err
end

--- Repeats a call for as long as its key certainly lasts. Nil: the outcome is unknown.
---@param key? string  nil for a call that can always be repeated
function Event:call(id, key, method, ...)
  local arguments = table.pack(...)
  return self:with_actor(id):persist(id .. " " .. method, function(node)
    local result, err = self:try(node, id, key, method, table.unpack(arguments, 1, arguments.n))
    local is_final = err and (err.rolled_back or err.code == "key_reused" or err.code == "refused")
    if is_final and not self.faults.is_beyond_promise then self.life:fail("safety: %s %s: %s", id, method, err) end
    return result, err
  end, key and self.settings.key_lifetime)
end

--- Runs `phub ...` at a random node.
---@return year.output
function Event:command(...)
  self:await(function() return self.site:running()[1] end)
  return command(self.site, self.random:pick(self.site:running()), ...)
end

return Event
