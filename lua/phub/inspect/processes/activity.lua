-- What a process is doing, or waiting for.
local extension = require "phub.inspect.extension"
local mailboxes = require "phub.inspect.processes.mailboxes"
local stacks = require "phub.inspect.processes.stacks"
local waits = require "phub.inspect.processes.waits"

local activity = {}

---@class phub.processes.task  a list of coroutines, of which each has resumed the next one
---@field [integer] thread
---@field state "computing"|"runnable"|"receiving"|"waiting"|"held"
---@field ms? integer  since it has begun to compute or to wait
---@field timeout_ms? integer  that are left of its wait

---@class phub.processes.view  of core.process_view
---@field kind "gen_server"|"process"|"supervisor"|"hub"|"main"
---@field names string[]
---@field hub? string  with `id`, if it is a child
---@field id? string
---@field own_hub? string  if it is the process of a hub
---@field mailbox integer
---@field received integer
---@field is_held? true
---@field is_runnable? true
---@field task? phub.processes.task
---@field module? table  of a gen_server, as are the next fields
---@field state? any
---@field phase? "init"|"terminate"
---@field request? phub.processes.message  that its callback handles, without the value
---@field idle_ms? integer

---@class phub.processes.activity
---@field state "idle"|"computing"|"runnable"|"receiving"|"calling"|"sleeping"|"waiting"|"held"
---@field ms? integer
---@field timeout_ms? integer
---@field callback? string
---@field call? phub.why.call
---@field waits_in? string  the function that the program has called
---@field at? string  the program's innermost "FILE:LINE", or "(phub)"

local CALLBACKS = { call = "handle_call", cast = "handle_cast", stop = "terminate", capture = "prepare_handover_state",
  alter = "alter_handover_state" }

---@param view phub.processes.view
---@return string?
function activity.callback(view)
  return view.phase or view.request and (CALLBACKS[view.request.kind] or "handle_info") or nil
end

-- The request in the view may only carry that message, or have begun its replay.
---@param pid phub.pid
---@param view phub.processes.view
---@return phub.once.input?
local function find_input(pid, view)
  return view.request and not view.phase and extension.input_of(pid) or nil
end

--- The sender of the message that the process's callback handles.
---@param pid phub.pid
---@param view phub.processes.view
---@return string?
function activity.sender(pid, view)
  local input = find_input(pid, view)
  local named = input and mailboxes.sender_of_input(input)
  local is_replay = input and view.request.kind == "capture"
  if named or is_replay then return named end
  return view.request and mailboxes.sender(view.request)
end

---@param task phub.processes.task
---@param frames phub.processes.frame[]
---@return phub.processes.activity
function activity.of_task(task, frames)
  local frame, called = stacks.innermost(frames)
  local result = { state = task.state, ms = task.ms, timeout_ms = task.timeout_ms }
  result.at = frame and ("%s:%d"):format(frame.file, frame.line) or frames[1] and "(phub)"
  if task.state == "waiting" then result.waits_in = called and called.name end
  if result.waits_in and result.waits_in:find "%f[%w]sleep$" then result.state = "sleeping" end
  return result
end

---@param pid phub.pid
---@param view phub.processes.view
---@param frames phub.processes.frame[]  of its task
---@return phub.processes.activity
function activity.of(pid, view, frames)
  if not view.task then
    return { state = view.is_held and "held" or view.is_runnable and "runnable" or "idle", ms = view.idle_ms }
  end
  local result = activity.of_task(view.task, frames)
  local input = find_input(pid, view)
  result.callback = input and input.callback or activity.callback(view)
  result.call = result.state == "waiting" and waits.of(pid) or nil
  if result.call then
    result.state = "calling"
    result.ms = result.call.ms
  end
  return result
end

return activity
