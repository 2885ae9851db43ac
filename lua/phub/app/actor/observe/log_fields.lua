-- Names the actor in the lines of phub.log, where the process is not the actor's own.
local attempts = require "phub.internal.attempts"
local once = require "phub.app.once"
local registry = require "phub.app.actor.base.registry"

function attempts.actor_of(pid)
  local context = once.context(pid)
  local subject = context and context.subject
  if subject and subject.def then return registry.id(subject.def, subject.name) end
  local instance = once.instance_of(pid)
  local task = instance and instance.run and instance.host.describe_task(instance.state)
  if task then return task.owner, task.name end
end
