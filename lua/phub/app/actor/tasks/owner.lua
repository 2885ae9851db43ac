-- The owner's side of tasks: it lists their ids, starts and cancels them with its commits, and checks their messages.
local context = require "phub.app.actor.base.context"
local core = require "phub.app.core"
local hidden_specs = require "phub.app.actor.base.hidden_specs"
local jobs = require "phub.app.actor.tasks.jobs"
local messages = require "phub.app.actor.base.messages"
local mistakes = require "phub.app.actor.base.mistakes"
local once = require "phub.app.once"
local program = require "phub.internal.program"
local records = require "phub.app.actor.state.records"
local registry = require "phub.app.actor.base.registry"
local schema = require "phub.internal.schema"

local owner = {}

---@class phub.actor.task_changes  of the running method
---@field started phub.actor.job[]
---@field cancelled string[]  ids
---@field is_new table<string, true>  the ids of `started`

--- The method in a task's last message. No program's method has such a name.
owner.ENDED = "phub.task_ended"

--- The method in a message that only tests the fence.
owner.PROBE = "phub.task_probe"

--- The hidden type of hidden/erasures.lua.
owner.ERASURES = "_erasures"

local TASKS = "tasks" -- the group of records: the name of the function, by id
local ENDING = "ending" -- the group of cancelled tasks that have not ended, which an erasure must reach too
local PORTION = 256 -- starts or cancels, after which other processes have a turn
local CANCELLED, DONE = { cancelled = true }, {}
local DROPPED = "%s:%s starts the task %s and deletes its actor, so the task never runs. Delete the actor in a " ..
  "method that the task calls at its end"

local function changes_of(instance)
  instance.task_changes = instance.task_changes or { started = {}, cancelled = {}, is_new = {} }
  return instance.task_changes
end

--- actor.task
---@param name string
---@param ... any
---@return string id
function owner.start(name, ...)
  local instance = context.expect "task"
  jobs.function_of("task", instance.def, name)
  local packed, err = core.once_pack(table.pack(...), "arguments")
  if not packed then mistakes.raise("actor.task: %s", err.message) end
  local id, changes, type_name = jobs.new_id(instance), changes_of(instance), instance.def.name
  records.put(instance, TASKS, id, name)
  changes.is_new[id] = true
  table.insert(changes.started, { type = type_name, owner = select(2, core.once_child()):sub(#type_name + 2),
    incarnation = records.incarnation(instance), task = id, name = name, arguments = core.once_unpack(packed) })
  return id
end

--- actor.cancel_task
---@param id string|false|nil
---@return boolean
function owner.cancel(id)
  local instance = context.expect "cancel_task"
  if id and type(id) ~= "string" then
    mistakes.raise("actor.cancel_task: the result of actor.task expected, got %s", schema.describe(id))
  end
  if not id or not records.get(instance, TASKS, id) then return false end
  records.put(instance, TASKS, id, nil)
  local changes = changes_of(instance)
  if changes.is_new[id] then return true end
  records.put(instance, ENDING, id, true)
  table.insert(changes.cancelled, id)
  return true
end

--- Sends the starts and cancels of a method that has returned, and has left an actor.
---@param instance phub.actor.instance
function owner.finish(instance)
  local changes = changes_of(instance)
  for number, job in ipairs(changes.started) do
    if records.get(instance, TASKS, job.task) then jobs.start(job.task, job) end
    if number % PORTION == 0 then core.yield() end
  end
  for number, id in ipairs(changes.cancelled) do
    once.cancel(jobs.child_id(instance.def.name, id))
    if number % PORTION == 0 then core.yield() end
  end
end

--- Raises if a method that has returned, and has deleted its actor, has started a task.
---@param instance phub.actor.instance
---@param method string
function owner.check_dropped(instance, method)
  local def = instance.def
  for _, job in ipairs(changes_of(instance).started) do
    if records.get(instance, TASKS, job.task) then
      once.raise_mistake(program.place_of(def.methods[method]), DROPPED, def.name, method, job.name)
    end
  end
end

--- The fence. Returns the reply to a task's message, unless its method may run.
---@param instance phub.actor.instance
---@param message phub.actor.message
---@return table?
function owner.intercept(instance, message)
  if not instance.data then return CANCELLED end
  if not records.get(instance, TASKS, message.task) then
    local has_ended = message[1] == owner.ENDED and records.get(instance, ENDING, message.task)
    if has_ended then records.put(instance, ENDING, message.task, nil) end
    return CANCELLED
  end
  if message[1] == owner.PROBE then return DONE end
  if message[1] ~= owner.ENDED then return nil end
  records.put(instance, TASKS, message.task, nil)
  return DONE
end

--- The fence for a reader: whether the actor with this pid, on this node, lists the task in its last save.
---@param pid phub.pid
---@param task string
---@return boolean?  nil: its records cannot be read
function owner.has_saved_task(pid, task)
  local name = records.saved(pid, TASKS, task)
  if name == false then return nil end
  return name ~= nil
end

--- Asks the job's owner, and wakes it for that. Not for a callback.
---@param job phub.actor.job
---@param timeout number
---@return boolean?  nil: the owner has not answered
function owner.is_unlisted(job, timeout)
  local message = messages.new(owner.PROBE)
  message.task = job.task
  local reply, err = core.hub_call(registry.HUB, jobs.owner_id(job), message, timeout)
  if reply then return reply.cancelled == true end
  if err.code == "no_child" then return true end
  return nil
end

--- The child ids of the tasks that the calling actor has saved.
---@param def phub.actor.definition
---@return string[]
function owner.child_ids(def)
  local ids = {}
  for _, group in ipairs { TASKS, ENDING } do
    local tasks = records.saved_keys(group) --[[@as string[] ]]
    for _, id in ipairs(tasks) do table.insert(ids, jobs.child_id(def.name, id)) end
  end
  return ids
end

---@param def phub.actor.definition
---@return boolean
function owner.has_tasks(def) return (def.members.tasks or core.unordered_next(def.tasks)) ~= nil end

--- phub.app.sql.erasure, if this node has a pool.
---@return table?
function owner.sql_erasure()
  local erasure = package.loaded["phub.app.sql.erasure"]
  return erasure and erasure.has_pools() and erasure or nil
end

--- The cast by which an erasure reaches the tasks that the actor does not list, and the outcomes of its transactions.
---@param def phub.actor.definition
---@param id string
---@return phub.hub_child_spec?
---@return phub.actor.message?
function owner.erasure_notice(def, id)
  if def.is_hidden or not (owner.has_tasks(def) or owner.sql_erasure()) then return nil, nil end
  return hidden_specs.new(owner.ERASURES, def.name), messages.new("add", def.name, id)
end

return owner
