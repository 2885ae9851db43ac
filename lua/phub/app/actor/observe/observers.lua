-- The one place where the begin and the end of each method is seen, for `phub tail`, metrics and traces.
--
-- A replay is observed like a first run, a rehearsal is not, and a method whose node crashes has no end.
local core = require "phub.core"
local counters = require "phub.app.actor.observe.counters"
local cpu_shares = require "phub.app.operator.cpu_shares"
local recent_errors = require "phub.app.operator.recent_errors"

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
---@field args? { args: any[], arg_cuts?: (phub.excerpt.cut|false)[] }  shortened, while `phub tail --args` runs
---@field reply? phub.actor.reply  once the method has returned
---@field outcome? phub.actor.call_outcome  at the end, as are the next fields
---@field reason? any  of the refusal, or the error
---@field exit_reason? any  of a method that has raised, with the traceback
---@field result? any
---@field ms? number

--- Its functions run outside interception, and must not wait. `ended` follows the method's save at once, so a message
--- from it leaves with the commit.
---@class phub.actor.observer
---@field began? fun(call: phub.actor.call)
---@field ended? fun(call: phub.actor.call)

local list = {} ---@type phub.actor.observer[]
observers.list = list

---@param observer phub.actor.observer
function observers.add(observer) list[#list + 1] = observer end

---@param observer phub.actor.observer
function observers.remove(observer)
  for i = #list, 1, -1 do
    if list[i] == observer then table.remove(list, i) end
  end
end

-- The process of a task, of a failed method or of a deleted actor may not outlive a measurement.
local RUNS = { ended = function(call)
  if call.run and not call.is_hidden then cpu_shares.note_run(call.id) end
end }

cpu_shares.instrument(function(is_on)
  if is_on then observers.add(RUNS) else observers.remove(RUNS) end
end)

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

--- Without an outcome, the call's reply decides it.
---@param call phub.actor.call
---@param outcome? phub.actor.call_outcome
---@param reason? any
function observers.finish(call, outcome, reason)
  local reply, ms = not outcome and call.reply, core.now() - call.began_at
  if reply then reason = reply.cancelled and "cancelled" or reply.reason end
  outcome = outcome or reason == nil and "ok" or "refused"
  if not call.is_hidden then counters.add(counters.of(call, observers.method_name(call)), outcome, ms) end
  if not list[1] then return end
  call.outcome, call.reason, call.ms = outcome, reason, ms
  if reply then call.result = reply[1] end
  notify("ended", call)
end

---@param refusal? phub.error
---@param is_suspended? boolean
---@return phub.actor.call_outcome
function observers.outcome_of_failure(refusal, is_suspended)
  return is_suspended and "suspended" or refusal and "refused" or "failed"
end

--- For a method that has raised an error or a refusal, or whose result cannot be saved.
---@param call phub.actor.call
---@param reason any  of the exit
---@param refusal? phub.error
---@param is_suspended? boolean
function observers.fail(call, reason, refusal, is_suspended)
  local outcome = observers.outcome_of_failure(refusal, is_suspended)
  call.exit_reason = reason
  if outcome == "failed" and not call.is_hidden then
    recent_errors.add(call.id, counters.of(call, observers.method_name(call)), reason)
  end
  if refusal and outcome == "refused" then return observers.finish(call, outcome, refusal.reason) end
  observers.finish(call, outcome, type(reason) == "table" and reason[1] == "error" and reason[2] or reason)
end

return observers
