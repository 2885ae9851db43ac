-- Checks that the types, methods and tasks exist which stored timers, casts and jobs name, and take their arguments.
local arguments = require "phub.app.command.check.arguments"
local core = require "phub.core"
local messages = require "phub.app.actor.base.messages"
local registry = require "phub.app.actor.base.registry"
local schedules = require "phub.app.actor.timers.schedules"
local timer_names = require "phub.app.actor.timers.timer_names"

local names = {}

local NONE = {}

--- The part of a child id before the colon. That of a task is the type of its owner.
---@param id string
---@return string
function names.type_of(id) return id:match "^_task%.([^:]*)" or id:match "^[^:]*" end

--- True for an actor that phub itself declares.
---@param id string
---@return boolean
function names.is_hidden(id) return id:find "^_" ~= nil end

--- True if no node with this code could start the actor.
---@param id string
---@return boolean
function names.lacks_type(id)
  local type_name = names.type_of(id)
  return not names.is_hidden(type_name) and not registry.get(type_name)
end

---@param type_name string
---@param things string  that need the type
---@return phub.check.finding
function names.missing_type(type_name, things)
  return {
    severity = "error", kind = "missing_type", type = type_name,
    text = ("%s need the type %s, which is not declared"):format(things, type_name),
    advice = ('Keep actor("%s", { ... }) until all its actors are deleted.'):format(type_name),
  }
end

---@param def phub.actor.definition
---@param method string
---@return boolean
local function has_method(def, method) return def.methods[method] ~= nil or method:find "^phub%." ~= nil end

---@param job phub.actor.job
---@return phub.check.finding?
function names.check_job(job)
  local def = registry.get(job.type)
  if not def then return names.missing_type(job.type, "tasks") end
  local tasks = def.members.tasks or def.tasks
  local fn = type(tasks) == "table" and tasks[job.name]
  if type(fn) == "function" then return arguments.check_job(def, job, fn) end
  return {
    severity = "error", kind = "missing_task", type = def.name, place = def.place,
    text = ("tasks run the function %s, which does not exist"):format(job.name),
    advice = ("Keep function Type.tasks.%s until these tasks have ended."):format(job.name),
  }
end

--- The job that a hidden actor has yet to run, or whose items it has yet to start.
---@param state any
---@return phub.actor.job?
function names.open_job(state)
  if type(state) ~= "table" or state.outcome then return nil end
  local has_started_all = state.count and (state.is_cancelled or state.started == state.count)
  return not has_started_all and state.job or nil
end

---@param def phub.actor.definition
---@param timer string  its name
---@return phub.check.finding?
function names.check_timer(def, timer)
  local method = timer:match "^[^(]*"
  if has_method(def, method) then
    return arguments.check_message(def, timer_names.decode(timer), "timers or schedules")
  end
  return {
    severity = "error", kind = "timer", type = def.name, place = def.place,
    text = ("timers or schedules call the method %s, which does not exist"):format(method),
    advice = ('Keep the method, or raise state_version and call actor.cancel("%s", ...) in migrate_state.')
      :format(method),
  }
end

local schedule_problems = {} ---@type table<string, string|false>  by the text of a schedule

---@param def phub.actor.definition
---@param note? string  of a timer
---@return phub.check.finding?
function names.check_schedule(def, note)
  local _, _, text = schedules.read_note(note)
  if not text then return nil end
  if schedule_problems[text] == nil then
    local zone, fields = text:match "^(%S+) (.*)$"
    schedule_problems[text] = select(2, require "phub.app.cron".new(fields, zone, function() return true end)) or false
  end
  if not schedule_problems[text] then return nil end
  return {
    severity = "error", kind = "schedule", type = def.name, place = def.place, detail = schedule_problems[text],
    text = "schedules have a time zone that this host does not know", advice = "Install the package tzdata.",
  }
end

---@param cast phub.once.message
---@return phub.check.finding?
function names.check_cast(cast)
  if cast.kind ~= "cast" or cast.hub ~= registry.HUB then return nil end
  local spec = type(cast.to) == "table" and cast.to or NONE
  local target = spec.id or cast.to --[[@as string]]
  local message = core.once_unpack(cast.body)
  if not messages.is_valid(message) then return nil end
  if target:find "^_task%." and message[1] == "start" then return names.check_job(message[2]) end
  local def = registry.parse_id(target)
  if not def then
    local is_actor = spec.start and spec.start[1] == "phub.actor.types"
    return is_actor and names.missing_type(names.type_of(target), "casts") or nil
  end
  if has_method(def, message[1]) then return arguments.check_message(def, message, "casts") end
  return {
    severity = "error", kind = "cast", type = def.name, place = def.place,
    text = ("casts call the method %s, which does not exist"):format(message[1]),
    advice = "Keep the method for one more deploy, until these casts are delivered.",
  }
end

return names
