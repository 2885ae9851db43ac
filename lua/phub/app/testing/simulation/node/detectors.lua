-- Watches a node through phub's hooks, and queues what happens as events for the run.
local always = require "phub.app.testing.simulation.node.always"
local async = require "phub.internal.async"
local causes = require "phub.internal.causes"
local core = require "phub.core"
local observers = require "phub.app.actor.observe.observers"
local once = require "phub.app.once"
local problems = require "phub.app.testing.simulation.problems"
local program = require "phub.internal.program"
local refused = require "phub.testing.refused"
local registry = require "phub.app.actor.base.registry"
local result_checks = require "phub.app.actor.result_checks"

local detectors = {}

local ENDLESS_MS = 1 << 50
local YEAR_MS = 365 * 86400000
local LIBRARIES = "/lua/5%.%d/" -- in the paths at which Debian and LuaRocks install modules

--- The function that each client's process has requested, for errors that name no line.
---@type table<phub.pid, function>
detectors.requested = {}

local events = {}
local running = {} ---@type table<phub.actor.call, phub.pid>
local refusals = setmetatable({}, { __mode = "k" }) ---@type table<phub.actor.call, string>  of effects
local explanations = {} ---@type table<string, string>  the refusal behind an error, by the error's place

---@param name string  of a handler in run.lua
function detectors.emit(name, ...) events[#events + 1] = table.pack(name, ...) end

local function report(kind, text) detectors.emit("problem", kind, text) end

local function name_of(call) return call.type .. "." .. observers.method_name(call) end

--- True if a place or a frame is in an installed module.
local function is_in_library(text)
  local module = (text:match "^([^:]+)%.lua:" or ""):gsub("/", ".")
  local path = package.searchpath(module, package.path)
  return path ~= nil and path:find(LIBRARIES) ~= nil
end

--- The line of an error, or the program's line that has called the library in which it was raised.
local function place_of(reason)
  local place = causes.place_of(reason)
  if not (place and is_in_library(place)) then return place end
  local traceback = type(reason) == "table" and reason[3] or reason
  for frame in tostring(traceback):gmatch "\n\t([^\n]*)" do
    local caller = not is_in_library(frame) and causes.place_of(frame)
    if caller then return caller end
  end
end

local function describe(call, text)
  local fn = assert(registry.get(call.type))[call.kind == "task" and "tasks" or "methods"][call.method]
  local place = call.exit_reason and place_of(call.exit_reason) or fn and program.place_of(fn)
  return problems.describe(place, name_of(call), text)
end

local function on_begin(call, rules)
  if call.is_hidden or call.kind == "read" then return end
  running[call] = core.self()
  if call.kind ~= "task" and rules.always[call.type] then always.begin(call) end
end

local function on_end(call, rules)
  running[call] = nil
  if call.is_hidden then return end
  local _, name = registry.parse_id(call.id)
  local refusal = call.outcome == "refused" and core.text(call.reason)
  detectors.emit("ran", call.type, name, name_of(call), refusal or call.outcome, call.kind)
  if call.exit_reason and refusals[call] then -- the program may have reworded the error
    explanations[causes.place_of(call.exit_reason) or ""] = refusals[call]
  elseif call.outcome == "failed" then
    report(call.kind == "cast" and "cast" or "raised", describe(call, core.text(call.reason)))
  elseif refusal and call.kind == "cast" then
    report("dropped", describe(call, "it has refused a cast: " .. refusal))
  end
  local has_saved = call.kind ~= "task" and call.kind ~= "read" and not call.exit_reason
  local saved = has_saved and core.once_saved_state(core.self())
  if saved then detectors.emit("saved", call.type, name, saved) end
  local rule = has_saved and rules.always[call.type]
  local failure = rule and always.check(call, name, rule)
  if failure then report("rule", failure) end
end

local function on_cycle(id, text)
  for call in pairs(running) do
    if call.id == id and call.kind ~= "task" then return report("circular", describe(call, text)) end
  end
  report("circular", text)
end

local function on_refusal(what)
  local text = ("%s: %s is not simulated"):format(place_of(debug.traceback()) or program.place() or "a tail call", what)
  report("effect", text)
  for call, pid in pairs(running) do
    if pid == core.self() then refusals[call] = text end
  end
end

--- The function that a line of the gateway's log is about.
local function function_in(subject)
  local type_name, reader = subject:match "^the %a+ of ([^%s:]+):?(%S*)"
  local def = registry.get(type_name)
  if not def then
    local request = async.job_of(core.self()) -- the gateway answers in a process of its own
    return detectors.requested[request and request.owner.pid or core.self()]
  end
  return def.methods[reader] or result_checks.unwrap(def.view)
end

local function on_log(text, level, kind)
  local subject, reason = text:match "^gateway: (.-): (.*)"
  if level == "error" and subject then
    local fn = function_in(subject)
    report("view", problems.describe(place_of(reason) or fn and program.place_of(fn), subject, reason))
  elseif kind == "advice" then
    report("advice", text)
  elseif level == "warn" and text:find "^[^:]+:%d+: " then
    report("logged", text)
  end
  return text
end

--- Reports each timer that the run's next jump of the clocks may not reach.
local function watch_distant_timers()
  local set_timer = core.server_noted_timer
  function core.server_noted_timer(name, ms, ...)
    local is_distant = type(ms) == "number" and ms > YEAR_MS and name ~= core.once_timer
    if is_distant then detectors.emit("distant_timer", core.wall() + 0.0 + ms) end
    return set_timer(name, ms, ...)
  end
end

---@param rules phub.simulation.rules
function detectors.install(rules)
  watch_distant_timers()
  observers.add {
    began = function(call) on_begin(call, rules) end,
    ended = function(call) on_end(call, rules) end,
  }
  once.enable_rehearsals(function(text, kind) report(kind or "replay", text) end)
  once.observe_cycles(on_cycle)
  core.log_tag_with(on_log)
  refused.observer = on_refusal
end

---@return table[]  since the last call
function detectors.take_events()
  local taken = events
  events = {}
  return taken
end

---@class phub.simulation.activity
---@field method? string  describes the oldest one that is running
---@field task? true
---@field suspended? string
---@field failing_cast? true

--- Nil for a task that waits without a deadline, which no jump of the clocks would reach.
---@param pid phub.pid
---@return true?
local function can_advance(pid)
  local status = core.alive(pid) and once.status(pid)
  local run = status and status.run
  local is_endless = run and run.wait and run.due >= ENDLESS_MS
  return not is_endless or nil
end

--- A number that changes when a task gets further.
---@return number
function detectors.task_progress()
  local sum = 0
  for call, pid in pairs(running) do
    local status = call.kind == "task" and core.alive(pid) and once.status(pid)
    local run = status and status.run
    if run then sum = sum + #run.journal + (run.omitted or 0) + math.floor((run.due or 0) % ENDLESS_MS) end
  end
  return sum
end

---@return phub.simulation.activity
function detectors.activity()
  local activity, oldest = {}, nil
  for call, pid in pairs(running) do
    if call.kind == "task" then
      activity.task = activity.task or can_advance(pid)
    elseif core.alive(pid) and not (oldest and oldest.began_at < call.began_at) then
      oldest = call
    end
  end
  activity.method = oldest and describe(oldest, "it does not return")
  for _, child in ipairs(once.stuck()) do
    local cause = child.cause
    if cause then
      activity.suspended = explanations[cause.place] or problems.describe(cause.place, cause.name, cause.error)
    end
    if child.failing_casts > 0 then activity.failing_cast = true end
  end
  return activity
end

return detectors
