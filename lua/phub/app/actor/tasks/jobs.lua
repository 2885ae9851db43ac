-- A job is what a task or an item of a map has to do. Hidden actors store jobs, so their form must stay readable.
local core = require "phub.app.core"
local hidden_specs = require "phub.app.actor.base.hidden_specs"
local mistakes = require "phub.app.actor.base.mistakes"
local once = require "phub.app.once"
local schema = require "phub.internal.schema"
local spelling = require "phub.internal.spelling"

local jobs = {}

---@class phub.actor.job
---@field type string  of the owner
---@field owner string  its name
---@field incarnation integer  the owner's, at the start of the task
---@field task string  the id that the owner lists. An item has that of its task
---@field name string  of the function
---@field arguments? table  a list with `n`. Not packed, since a replay may pack equal values to other bytes
---@field map? string  of an item: the child id of its map
---@field index? integer  of an item

--- The hidden type that runs the tasks of a type. Only nodes with that type have it.
---@param type_name string
---@return string
function jobs.runner_type(type_name) return "_task." .. type_name end

--- The child id of a task or an item.
---@param type_name string
---@param id string
---@return string
function jobs.child_id(type_name, id) return hidden_specs.id(jobs.runner_type(type_name), id) end

--- The child id of the job's owner.
---@param job phub.actor.job
---@return string
function jobs.owner_id(job) return job.type .. ":" .. job.owner end

--- A random id, which a replay gets as well. A counter would begin again after a delete, and old tasks would pass the
--- fence of the new actor.
---@param instance phub.actor.instance  whose method or task is running
---@return string
function jobs.new_id(instance)
  instance.ids = (instance.ids or 0) + 1
  local mac = core.hmac_sha256(once.id_seed(), instance.ids .. " " .. select(2, core.once_child()))
  return ("%016x"):format(((">i8"):unpack(mac)))
end

--- Starts a job with the commit of the calling method.
---@param id string
---@param job phub.actor.job
---@param answers? phub.actor.answers  of an item's task. They are no part of the job, which a replay compares
function jobs.start(id, job, answers)
  hidden_specs.cast(hidden_specs.new(jobs.runner_type(job.type), id), "start", job, answers)
end

--- The function Type.tasks[name]. Raises if there is none.
---@param what string  the function of phub.actor that asks
---@param def phub.actor.definition
---@param name any
---@return function
function jobs.function_of(what, def, name)
  local tasks = def.members.tasks or def.tasks
  if type(tasks) ~= "table" then
    mistakes.raise("actor.%s: actor type %s has a member tasks of its own: rename it", what, def.name)
  end
  if type(name) ~= "string" or type(tasks[name]) ~= "function" then
    local closest = type(name) == "string" and spelling.closest(name, tasks)
    mistakes.raise("actor.%s: actor type %s has no task %s: %s", what, def.name, schema.show(name),
      closest and ("did you mean %s?"):format(closest) or "define it as in function Type.tasks.name(owner, ...)")
  end
  return tasks[name]
end

return jobs
