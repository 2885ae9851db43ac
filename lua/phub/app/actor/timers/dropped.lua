-- Finds a method that sets a new timer and deletes its actor, so that the timer never fires.
local context = require "phub.app.actor.base.context"
local core = require "phub.core"
local once = require "phub.app.once"
local program = require "phub.internal.program"

local dropped = {}

local DROPPED = "%s:%s sets a timer for %s and deletes its actor, so the timer never fires. Delete the actor in the " ..
  "timer's method, or set no timer here"

--- Before a timer is set. One that is only postponed, as for an idle timeout, is no new work. One without arguments
--- works on the state, and ends with it.
---@param name string
---@param method string
---@param ... any  the arguments
function dropped.note_timer(name, method, ...)
  local instance = select("#", ...) > 0 and context.current()
  if not instance or core.server_running_timer(name) then return end
  instance.new_timers = instance.new_timers or {}
  instance.new_timers[name] = method
end

--- After a method that has set new timers. A timer for that method itself is a loop, which the deletion ends. Another
--- one may be needless, such as the next timeout of a game that is over. So an error must not suspend the actor.
---@param instance phub.actor.instance
---@param method string
function dropped.check(instance, method)
  local def, timers = instance.def, assert(instance.new_timers)
  instance.new_timers = nil
  if not instance.is_deleted or def.name:find "^_" then return end
  local would_suspend = once.run().message.timer or not once.may_refuse()
  local report = would_suspend and program.advise or once.raise_mistake
  for name, target in pairs(timers) do
    if target ~= method and core.server_running_timer(name) then
      report(program.place_of(def.methods[method]), DROPPED, def.name, method, target)
    end
  end
end

return dropped
