-- actor.wait: a task runs a reader of its owner again after each notice ("Waits" in doc/dev/tasks_design.md).
--
-- Notices may be lost, but not unnoticed. So the task also reads once all nodes know its subscription, after a gap in the
-- topic, after a node has come or gone, and at its deadline. An owner that restarts publishes a notice by itself.
local backoff = require "phub.internal.backoff"
local barrier = require "phub.app.actor.barrier"
local context = require "phub.app.actor.base.context"
local core = require "phub.core"
local jobs = require "phub.app.actor.tasks.jobs"
local messages = require "phub.app.actor.base.messages"
local mistakes = require "phub.app.actor.base.mistakes"
local monitors = require "phub.peer.monitors"
local notices = require "phub.app.actor.state.notices"
local once = require "phub.app.once"
local owner = require "phub.app.actor.tasks.owner"
local readers = require "phub.app.actor.readers"
local registry = require "phub.app.actor.base.registry"
local schema = require "phub.internal.schema"

local waits = {}

local READ_MS = 5000
local PAUSES = backoff(100, 30000) -- after reads that have failed
local GAP = "gap"
local GAPS_PER_MS = 5 -- so that the reads after a change of the nodes leave room for calls
local ONLY_IN_TASKS = "actor.wait works only in a task: no other method could change the actor while this one waits"

local watchers = {} ---@type table<phub.pid, true>
local monitor ---@type phub.ref?
local last_turn = -math.huge ---@type number

-- ---- The process that watches

local function report_gaps()
  local pids = {}
  for pid in next, watchers do table.insert(pids, pid) end
  for i, pid in ipairs(pids) do
    core.send(pid, GAP)
    if i % GAPS_PER_MS == 0 then core.sleep(1) end
  end
end

-- The loss of a node gives all watchers `topic_missed` at once, so they take turns.
---@return number  when to read
local function take_turn()
  last_turn = math.max(last_turn + 1 / GAPS_PER_MS, core.now())
  return last_turn
end

local Registration = { __close = function(self) watchers[self.pid] = nil end }

---@return table  for a <close> variable
local function register()
  monitor = monitor or monitors.add(report_gaps)
  watchers[core.self()] = true
  return setmetatable({ pid = core.self() }, Registration)
end

-- Returns once the owner may have changed, or after `ms`. All messages that have come by then count as one.
---@param ms number
local function await_news(ms)
  local deadline = core.now() + ms
  local has_gap = false
  while true do
    local message = core.receive(math.max(deadline - core.now(), 0))
    if not message then break end
    local is_missed = message[1] == "topic_missed"
    local is_event = type(message[3]) == "table" and message[3].events
    if is_missed and not has_gap then deadline = math.min(deadline, take_turn()) end
    if not (is_missed or is_event) then deadline = 0 end
    has_gap = has_gap or is_missed or message == GAP
  end
  if has_gap then barrier.await(0) end
end

-- The verdict of one read, or false if the task has to go on waiting. nil and an error if the read has failed.
---@param job phub.actor.job
---@param message phub.actor.message
---@return phub.once.verdict|false|nil
---@return phub.error?
local function look(job, message)
  local outcome, err = readers.look(assert(registry.get(job.type)), jobs.owner_id(job), message, READ_MS)
  if not outcome then return nil, err end
  local reply, failure = once.result(outcome)
  if reply and reply.cancelled then return { is_cancelled = true } end
  local value = reply and reply[1] or nil
  if failure and failure.code == "refused" then failure = nil end
  if not (value or failure) then return false end
  if not outcome.is_fenced then
    local is_unlisted = owner.is_unlisted(job, READ_MS)
    if is_unlisted == nil then return nil, core.error("timeout", "the owner has not confirmed the task in time") end
    if is_unlisted then return { is_cancelled = true } end
  end
  return { value = value, error = failure }
end

-- A timeout needs a read that has begun after the deadline, or a signal that was committed in time could be missed.
---@param job phub.actor.job
---@param message phub.actor.message
---@param watch phub.once.watch
---@return phub.once.verdict
local function watch_owner(job, message, watch)
  local _ <close> = register()
  notices.subscribe(jobs.owner_id(job))
  barrier.await(0)
  local failures = 0
  while true do
    local is_last = core.now() >= watch.deadline
    local verdict, err = look(job, message)
    if verdict then return verdict end
    if is_last and not err then return {} end
    watch.report(err and tostring(err))
    failures = err and failures + 1 or 0
    await_news(err and PAUSES:nth(failures) or watch.deadline - core.now())
  end
end

-- ---- The task

---@param def phub.actor.definition
---@param ms any
---@param reader any
local function check_arguments(def, ms, reader)
  if type(ms) ~= "number" or ms ~= ms then
    mistakes.raise('actor.wait: milliseconds expected, got %s: write actor.wait(ms, "reader")', schema.describe(ms))
  end
  if type(reader) ~= "string" then
    mistakes.raise("actor.wait: the name of a reader expected, got %s", schema.describe(reader))
  end
  if not def.methods[reader] then mistakes.raise("actor.wait: %s", mistakes.no_method(def, reader)) end
  if not (def.readers and def.readers[reader]) then
    mistakes.raise("actor.wait: %s:%s is no reader: add it to the option reads", def.name, reader)
  end
end

--- actor.wait
---@param ms number
---@param reader string
---@param ... any
---@return any
---@return phub.error?
function waits.wait(ms, reader, ...)
  local job = context.expect "wait".job or mistakes.raise(ONLY_IN_TASKS) --[[@as phub.actor.job]]
  local def = assert(registry.get(job.type))
  check_arguments(def, ms, reader)
  local body, err = core.once_pack(messages.new(reader, ...), "arguments")
  if not body then mistakes.raise("actor.wait: %s", err.message) end
  local message = core.once_unpack(body)
  message.task = job.task
  message.is_awaited = true
  message.origin = once.origin()
  local value = once.await_condition(ms, { name = reader, body = body, child = jobs.owner_id(job),
    watch = function(watch) return watch_owner(job, message, watch) end })
  if value then return value end
  return nil, core.error("timeout", ("%s:%s has had no result in time"):format(def.name, reader))
end

return waits
