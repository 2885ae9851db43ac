-- A task's side of the fence. Its messages to the owner carry the task's id, and no spec, so they never create the owner.
local answers = require "phub.app.actor.tasks.answers"
local context = require "phub.app.actor.base.context"
local core = require "phub.core"
local jobs = require "phub.app.actor.tasks.jobs"
local once = require "phub.app.once"
local registry = require "phub.app.actor.base.registry"

local fence = {}

--- The job that is running in this process, if this actor is its owner.
---@param def phub.actor.definition
---@param id string
---@return phub.actor.job?
function fence.job_for(def, id)
  if not def.members.tasks and not core.unordered_next(def.tasks) then return nil end
  local instance = once.server()
  local job = context.is_instance(instance) and instance.job
  return job and jobs.owner_id(job) == id and job or nil
end

---@param job phub.actor.job
---@param message phub.actor.message
---@return true?
---@return phub.error?
function fence.cast(job, message)
  message.task, once.server().has_cast_to_owner = job.task, true
  local _ <close> = answers.attach()
  return core.hub_cast(registry.HUB, jobs.owner_id(job), message)
end

--- Returns the owner's reply. Raises `cancelled` if the owner does not list the task.
---@param job phub.actor.job
---@param message phub.actor.message
---@param options? table|number  of a call from a step
---@return phub.actor.reply?
---@return phub.error?
function fence.call(job, message, options)
  message.task = job.task
  local _ <close> = answers.attach()
  local reply, err = core.hub_call(registry.HUB, jobs.owner_id(job), message, options)
  if fence.has_refused(reply, err) then error(fence.note_refusal(), 0) end
  return reply, err
end

--- The same call for once.call_all.
---@param job phub.actor.job
---@param message phub.actor.message
---@return phub.once.listed_call
function fence.request(job, message)
  message.task = job.task
  local _ <close> = answers.attach()
  return { to = jobs.owner_id(job), message = message, origin = once.run().origin }
end

--- True if these results of a call say that the owner does not list the task.
---@param reply? phub.actor.reply
---@param err? phub.error
---@return boolean
function fence.has_refused(reply, err)
  if reply then return reply.cancelled == true end
  return err ~= nil and err.code == "no_child"
end

--- Returns the error that the task has to get then.
---@return phub.error
function fence.note_refusal()
  if context.current() then once.note_cancel() end -- a replay skips a step
  once.count_fenced_call()
  return once.cancel_error()
end

return fence
