-- The one place where the begin and the end of each method is seen, for `phub tail`, metrics and traces.
--
-- A replay is observed like a first run, a rehearsal is not, and a method whose node crashes has no end.
local application = require "phub.inspect.application"
local core = require "phub.core"
local histograms = require "phub.inspect.histograms"

local observers = {}

---@alias phub.actor.call_kind "call"|"cast"|"timer"|"task"|"read"
---@alias phub.actor.call_outcome "ok"|"refused"|"failed"|"suspended"

---@class phub.actor.call  one attempt at a method, a reader or a task
---@field def phub.actor.definition
---@field id string  the actor's child id; of a task, that of its owner
---@field type string
---@field method string  of a task, the name of its function
---@field kind phub.actor.call_kind  "read": a reader outside the mailbox
---@field message phub.actor.message  the method may change its arguments
---@field began_at number  process.now()
---@field run? phub.once.run  nil for "read"
---@field index? integer  of an item of a map
---@field task_trace? phub.trace.context  in which the task was started
---@field span? phub.actor.span  while tracing is on
---@field is_hidden? true  a message of phub itself
---@field before? phub.actor.snapshot  if the type has a history
---@field args? any[]  shortened, while `phub tail --args` runs
---@field reply? phub.actor.reply  once the method has returned
---@field outcome? phub.actor.call_outcome  at the end, as are the next fields
---@field reason? any  of the refusal, or the error
---@field result? any
---@field ms? number

--- Its functions run outside interception, and must not wait. `ended` follows the method's save at once, so a message
--- from it leaves with the commit.
---@class phub.actor.observer
---@field began? fun(call: phub.actor.call)
---@field ended? fun(call: phub.actor.call)

local list = {} ---@type phub.actor.observer[]

---@param observer phub.actor.observer
function observers.add(observer) list[#list + 1] = observer end

---@param observer phub.actor.observer
function observers.remove(observer)
  for i = #list, 1, -1 do
    if list[i] == observer then table.remove(list, i) end
  end
end

local function notify(event, call)
  for i = 1, #list do
    local fn = list[i][event]
    if fn then
      local ok, err = pcall(fn, call)
      if not ok then core.log("error", "an observer of actors has failed: " .. core.text(err)) end
    end
  end
end

---@param call phub.actor.call
function observers.begin(call)
  if list[1] then notify("began", call) end
end

--- The name of the function as the program has defined it in its type.
---@param call phub.actor.call
---@return string
function observers.method_name(call) return call.kind == "task" and "tasks." .. call.method or call.method end

local counters = {} ---@type table<phub.actor.definition, table<string, phub.inspect.method>>  tasks have their own def

-- Callers choose the names of methods that do not exist, so these share their counters.
local function counters_of(call)
  local def, method = call.def, call.method
  local name = (call.kind == "task" or def.methods[method]) and observers.method_name(call)
  if not name then method, name = "?", "?" end
  counters[def] = counters[def] or {}
  counters[def][method] = counters[def][method] or application.add_method(call.type, name)
  return counters[def][method]
end

local function count(call, outcome, ms)
  local of_type = counters[call.def]
  local of_method = of_type and of_type[call.method] or counters_of(call)
  of_method.outcomes[outcome] = of_method.outcomes[outcome] + 1
  histograms.add(of_method.durations, ms)
end

--- Without an outcome, the call's reply decides it.
---@param call phub.actor.call
---@param outcome? phub.actor.call_outcome
---@param reason? any
function observers.finish(call, outcome, reason)
  local reply, ms = not outcome and call.reply, core.now() - call.began_at
  if reply then reason = reply.cancelled and "cancelled" or reply.reason end
  outcome = outcome or reason == nil and "ok" or "refused"
  if not call.is_hidden then count(call, outcome, ms) end
  if not list[1] then return end
  call.outcome, call.reason, call.ms = outcome, reason, ms
  if reply then call.result = reply[1] end
  notify("ended", call)
end

--- For a method that has raised an error or a refusal, or whose result cannot be saved.
---@param call phub.actor.call
---@param reason any  of the exit
---@param refusal? phub.error
---@param is_suspended? boolean
function observers.fail(call, reason, refusal, is_suspended)
  if refusal and not is_suspended then return observers.finish(call, "refused", refusal.reason) end
  if type(reason) == "table" and reason[1] == "error" then reason = reason[2] end
  observers.finish(call, is_suspended and "suspended" or "failed", reason)
end

return observers
