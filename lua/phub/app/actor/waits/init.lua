-- actor.wait: a task runs a reader of its owner again after each notice ("Waits" in doc/dev/tasks_design.md).
local backoff = require "phub.internal.backoff"
local context = require "phub.app.actor.base.context"
local core = require "phub.core"
local groups = require "phub.app.actor.waits.groups"
local jobs = require "phub.app.actor.tasks.jobs"
local messages = require "phub.app.actor.base.messages"
local mistakes = require "phub.app.actor.base.mistakes"
local once = require "phub.app.once"
local owner = require "phub.app.actor.tasks.owner"
local registry = require "phub.app.actor.base.registry"
local schema = require "phub.internal.schema"

local waits = {}

local READ_MS = 5000
local PAUSES = backoff(100, 30000) -- after reads that have failed
local ONLY_IN_TASKS = "actor.wait works only in a task: no other method could change the actor while this one waits"

-- ---- The process that watches

-- The verdict of one read, or false if the task has to go on waiting. nil and an error if the read has failed.
---@param job phub.actor.job
---@param read phub.actor.wait_read
---@return phub.once.verdict|false|nil
---@return phub.error?
local function judge(job, read)
  if read.err then return nil, read.err end
  if not read.outcome then return false end
  local reply, failure = once.result(read.outcome)
  if reply and reply.cancelled then return { is_cancelled = true } end
  if not read.is_fenced then
    local is_unlisted = owner.is_unlisted(job, READ_MS)
    if is_unlisted == nil then return nil, core.error("timeout", "the owner has not confirmed the task in time") end
    if is_unlisted then return { is_cancelled = true } end
  end
  return { value = reply and reply[1], error = failure }
end

-- A timeout needs a read that has begun after the deadline, or a signal that was committed in time could be missed.
---@param job phub.actor.job
---@param message phub.actor.message
---@param watch phub.once.watch
---@return phub.once.verdict
local function watch_owner(job, message, watch)
  local def = assert(registry.get(job.type))
  local wait <close> = groups.join(def, jobs.owner_id(job), once.pack(message, "message"))
  local failures, due = 0, 0
  while true do
    local read = wait:next_read(due)
    local verdict, err = judge(job, read)
    if verdict then return verdict end
    if not err and read.began_at >= watch.deadline then return {} end
    watch.report(err and tostring(err))
    failures = err and failures + 1 or 0
    due = err and core.now() + PAUSES:nth(failures) or watch.deadline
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
