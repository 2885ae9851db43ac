-- actor.map: one call to a hidden actor, which starts the items, keeps their outcomes, and answers when all have ended.
local answers = require "phub.app.actor.tasks.answers"
local context = require "phub.app.actor.base.context"
local core = require "phub.core"
local hidden = require "phub.app.actor.hidden"
local hidden_specs = require "phub.app.actor.base.hidden_specs"
local jobs = require "phub.app.actor.tasks.jobs"
local messages = require "phub.app.actor.base.messages"
local mistakes = require "phub.app.actor.base.mistakes"
local once = require "phub.app.once"
local records = require "phub.app.actor.state.records"
local registry = require "phub.app.actor.base.registry"
local schema = require "phub.internal.schema"

local map = {}

local TYPE, ITEMS = "_map", "items" -- the group of records: for each index `arguments`, and then the item's outcome
local MAX_ITEMS, DEFAULT_LIMIT, MAX_RESULTS_BYTES = 10000, 10, 32 << 20
local RULES = { limit = schema.integer(1, MAX_ITEMS) }

-- ---- The hidden actor

---@class phub.actor.map  the state
---@field id string
---@field job phub.actor.job  of the items, without their arguments
---@field from phub.once.from
---@field count integer
---@field limit integer
---@field started integer
---@field ended integer
---@field bytes integer  of the results
---@field is_cancelled? true
---@field trace? phub.trace.context  of the task
---@field answers? phub.actor.answers  of the task
local Map = {}

local function item_id(self, index) return self.id .. "." .. index end

local function is_running(self, instance, index)
  return index <= self.started and records.get(instance, ITEMS, index).arguments ~= nil
end

local function answer(self, instance)
  local reply = { results = {}, errors = {}, is_cancelled = self.is_cancelled }
  for index = 1, self.started do
    local outcome = records.get(instance, ITEMS, index)
    reply.results[index], reply.errors[index] = not outcome.error and outcome.result, outcome.error
  end
  local _, err = core.once_pack({ reply }, "the results of the map")
  hidden.reply(self.from, err and { failure = err } or reply)
  instance.is_deleted = true
end

local function advance(self, instance)
  once.run():set_trace(self.trace) -- and not that of the item that has ended
  while not self.is_cancelled and self.started < self.count and self.started - self.ended < self.limit do
    self.started = self.started + 1
    local job = core.copy(self.job)
    job.index, job.arguments = self.started, records.get(instance, ITEMS, self.started).arguments
    jobs.start(item_id(self, self.started), job, self.answers)
  end
  if self.ended == self.started then answer(self, instance) end
end

local function cancel_items(self, instance)
  if self.is_cancelled then return end
  self.is_cancelled = true
  for index = 1, self.started do
    if is_running(self, instance, index) then once.cancel(jobs.child_id(self.job.type, item_id(self, index))) end
  end
end

---@param id string
---@param job phub.actor.job
---@param items any[]
---@param limit integer
function Map:start(id, job, items, limit)
  local instance = context.expect "map"
  self.id, self.job, self.from, self.count, self.limit = id, job, hidden.defer_reply(), #items, limit
  self.started, self.ended, self.bytes, self.trace = 0, 0, 0, once.trace()
  self.answers = answers.received()
  for index, item in ipairs(items) do records.put(instance, ITEMS, index, { arguments = { item, n = 1 } }) end
  advance(self, instance)
end

-- An item may meet the fence before the cancel has come here. After a loss, the map may not expect the report.
---@param index integer
---@param outcome phub.actor.item_outcome
function Map:finish(index, outcome)
  local instance = context.expect "map"
  if not self.id then instance.is_deleted = true end
  if not self.id or not is_running(self, instance, index) then return end
  local bytes = #core.once_pack(outcome.result, "result")
  if self.bytes + bytes > MAX_RESULTS_BYTES then
    outcome, bytes = { error = core.error("too_large", "the results of a map can have 32 MiB") }, 0
  end
  self.ended, self.bytes = self.ended + 1, self.bytes + bytes
  records.put(instance, ITEMS, index, outcome)
  if outcome.error and outcome.error.code == "cancelled" then cancel_items(self, instance) end
  advance(self, instance)
end

function Map:cancel()
  local instance = context.expect "map"
  self.is_cancelled = nil -- the items may have been cancelled before it was known that the owner is erased
  if self.id then cancel_items(self, instance) else instance.is_deleted = true end
end

-- An item that is gone is not started again, because it may have had its effects.
---@param instance phub.actor.instance
local function awaited_reports(instance)
  local self, reports = assert(instance.data), {}
  local outcome = { error = core.error("abandoned", "the item was stopped, or its state was lost") }
  for index = 1, self.started do
    if is_running(self, instance, index) then
      reports[jobs.child_id(self.job.type, item_id(self, index))] = messages.new("finish", index, outcome)
    end
  end
  return reports
end

-- A map only passes the answers on, so it may run on a node with any code.
hidden.declare(TYPE, Map, { cancel_message = messages.new "cancel", obstacle = function() end,
  awaited_reports = awaited_reports })

-- ---- In the task

-- A page of `find` is a list with a cursor in its field `next`.
local function without_cursor(items)
  if type(items) ~= "table" or type(rawget(items, "next")) ~= "string" then return items end
  local list = {}
  for key, item in core.unordered_next, items do list[key] = item end
  list.next = nil
  return list
end

local function check_items(items)
  if type(items) ~= "table" then
    mistakes.raise("actor.map: a list of items expected, got %s", schema.describe(items))
  end
  local count = 0
  for _ in core.unordered_next, items do count = count + 1 end
  if count > MAX_ITEMS then
    mistakes.raise("actor.map: a map can have %d items, and this one has %d: make batches", MAX_ITEMS, count)
  end
  for index = 1, count do
    if items[index] == nil then mistakes.raise("actor.map: the items must be a list, but item %d is nil", index) end
  end
  local _, err = core.once_pack(items, "items")
  if err then mistakes.raise("actor.map: %s", err.message) end
end

local function cancelled_with(results, errors)
  local err = once.cancel_error() --[[@as table]]
  err.results, err.errors = results, errors
  return err
end

--- Cancels the map that an abandoned task or item has waited for, since nobody else could.
function map.cancel_open() once.cancel_delegate(hidden_specs.id(TYPE, "")) end

--- actor.map
---@param name string
---@param items any[]
---@param options? { limit?: integer }
---@return any[] results
---@return table<integer, phub.error> errors
function map.run(name, items, options)
  local instance = context.expect "map"
  if not instance.job then mistakes.raise "actor.map works only in a task: start one with actor.task" end
  local task = instance.job --[[@as phub.actor.job]]
  jobs.function_of("map", assert(registry.get(task.type)), name)
  if options ~= nil then mistakes.check_options("actor.map", options, RULES) end
  items = without_cursor(items)
  check_items(items)
  local id = jobs.new_id(instance)
  if once.is_cancelled_here() then error(cancelled_with({}, {}), 0) end
  if items[1] == nil then return {}, {} end
  local spec, job = hidden_specs.new(TYPE, id), {}
  for key, value in core.unordered_next, task do job[key] = value end
  job.name, job.map, job.index, job.arguments = name, spec.id, nil, nil
  local limit = options and options.limit or DEFAULT_LIMIT
  local recorded = once.recorded_call(spec.id)
  if recorded then limit = recorded[recorded.n] end -- a map that has begun keeps its limit through a deploy
  local message = messages.new("start", id, job, items, limit)
  local _ <close> = answers.attach()
  local reply, err = once.delegate(spec.id, function() return core.hub_call(registry.HUB, spec, message) end)
  local ended = reply and reply[1] or error(err, 0)
  if ended.failure then error(ended.failure, 0) end
  if not ended.is_cancelled then return ended.results, ended.errors end
  once.note_cancel()
  error(cancelled_with(ended.results, ended.errors), 0)
end

return map
