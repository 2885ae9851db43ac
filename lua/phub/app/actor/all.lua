-- actor.all: calls several actors at once. In a method or a task the calls are entries of its journal. Elsewhere each
-- call gets a process.
local ambiguities = require "phub.app.actor.state.ambiguities"
local calls = require "phub.app.actor.calls"
local core = require "phub.app.core"
local fence = require "phub.app.actor.tasks.fence"
local future = require "phub.future"
local messages = require "phub.app.actor.base.messages"
local mistakes = require "phub.app.actor.base.mistakes"
local once = require "phub.app.once"
local reference = require "phub.app.actor.reference"
local registry = require "phub.app.actor.base.registry"
local schema = require "phub.internal.schema"

---@alias phub.actor.listed_call { [1]: any, [2]: string, [integer]: any }  a reference, a method and its arguments

---@class phub.actor.checked_call
---@field def phub.actor.definition
---@field spec phub.hub_child_spec
---@field options phub.actor.call_options
---@field message phub.actor.message
---@field result? any
---@field error? phub.error

local MAX_CALLS, MAX_FIELDS = 1000, 255
local FORM = 'a call such as { Wallet("ann"), "pay", 10 }'

local next = core.unordered_next

-- ---- The list

-- Unlike `#`, this is not confused by nil values. Nil: the value has a key that is no position up to `most`.
---@param list any
---@param most integer
---@return integer?
local function last_position(list, most)
  if type(list) ~= "table" then return nil end
  local last = 0
  for key in next, list do
    local is_position = math.type(key) == "integer" and key >= 1 and key <= most
    if is_position then
      last = math.max(last, key)
    elseif key ~= "n" then -- of table.pack
      return nil
    end
  end
  return last
end

---@param item any
---@param position integer
---@return phub.actor.checked_call
local function check_call(item, position)
  local last = last_position(item, MAX_FIELDS)
  if not (last and reference.is(item[1])) then
    mistakes.raise("actor.all: item %d: %s expected, got %s", position, FORM, schema.describe(item))
  end
  local def, spec, options = reference.parts(item[1])
  if not def.methods[item[2]] then
    mistakes.raise("actor.all: item %d: %s", position, mistakes.no_method(def, item[2]))
  end
  if options.cast then mistakes.raise("actor.all: item %d: a cast has no result: send it by itself", position) end
  local message = messages.new(table.unpack(item, 2, last))
  message.caller = options.caller
  return { def = def, spec = spec, options = options, message = message }
end

---@param list any
---@return phub.actor.checked_call[]
local function check_list(list)
  local count = last_position(list, MAX_CALLS)
  if not count then mistakes.raise("actor.all: a list of at most %d calls expected", MAX_CALLS) end
  local own_hub, own_id = core.once_child()
  local checked, positions = {}, {}
  for position = 1, count do
    local call = check_call(list[position], position)
    local id = call.spec.id
    if id == own_id and own_hub == registry.HUB then
      mistakes.raise("actor.all: item %d: %s is the caller itself: write self:%s(...)", position, id, call.message[1])
    elseif positions[id] then
      mistakes.raise("actor.all: %s is in the list twice, as items %d and %d", id, positions[id], position)
    end
    positions[id] = position
    checked[position] = call
  end
  return checked
end

---@param checked phub.actor.checked_call[]
---@return any[] results
---@return table<integer, phub.error>? errors
local function collect(checked)
  local results, errors = {}, nil
  for position, call in ipairs(checked) do
    results[position] = not call.error and call.result
    if call.error then
      errors = errors or {}
      errors[position] = call.error
      ambiguities.note_failed_call(call.error)
    end
  end
  return results, errors
end

-- ---- In a method or a task

-- A task that meets the fence still learns what its other calls have done.
---@param checked phub.actor.checked_call[]
local function call_with_journal(checked)
  local requests, owner_at = {}, nil
  for position, call in ipairs(checked) do
    local job = fence.job_for(call.def, call.spec.id)
    if job then owner_at = position end
    requests[position] = job and fence.request(job, call.message) or { to = call.spec, message = call.message }
    requests[position].options = calls.hub_options(call.options)
  end
  local cancel
  for position, outcome in ipairs(once.call_all(registry.HUB, requests)) do
    local call = checked[position]
    local reply, err = once.result(outcome)
    if position == owner_at and fence.has_refused(reply, err) then
      cancel = fence.note_refusal() --[[@as table]]
      call.error = once.cancel_error()
    elseif reply and reply.reason ~= nil then
      call.error = messages.refusal(call.def, call.message[1], reply)
    else
      call.result = reply and reply[1]
      call.error = err
    end
  end
  if not cancel then return end
  cancel.results, cancel.errors = collect(checked)
  error(cancel, 0)
end

-- ---- Elsewhere

-- A call that still waits for its actor or for admission must not leave after its caller has ended.
local Workers = {}
function Workers:__close()
  for _, pid in ipairs(self) do
    if core.alive(pid) then core.kill(pid, "kill") end
  end
end

---@param call phub.actor.checked_call
---@param context? phub.once.context  of the caller
local function perform(call, context)
  local _ <close> = context and once.enter { kind = "sender", origin = context.origin, guard = context.guard }
  call.result, call.error = calls.send(call.def, call.spec, call.message, call.options)
end

---@param checked phub.actor.checked_call[]
local function call_in_processes(checked)
  local context = once.context()
  local is_repeatable = core.once_is_intercepted() and not once.instance_of(core.self()) -- spawned by a method
  local done, pending, raised = future.new(), #checked, {}
  local workers <close> = setmetatable({}, Workers)
  for position, call in ipairs(checked) do
    workers[position] = assert(core.spawn(function()
      core.once_intercept(is_repeatable)
      raised[position] = select(2, pcall(perform, call, context))
      pending = pending - 1
      if pending == 0 then done:resolve(true) end
    end))
  end
  done:await(math.huge)
  for position, call in ipairs(checked) do
    if raised[position] then error(raised[position], 0) end
    if call.error then reference.check_started(call.spec.id, call.error) end
  end
end

---@param list phub.actor.listed_call[]
---@return any[] results
---@return table<integer, phub.error>? errors
return function(list)
  local checked = check_list(list)
  local is_journalled = once.is_journalled()
  if not is_journalled and once.server() then
    mistakes.raise "actor.all does not work inside a step, which may be repeated: call it after the step"
  end
  if not checked[1] then return {}, nil end
  core.check_wait()
  if is_journalled then call_with_journal(checked) else call_in_processes(checked) end
  return collect(checked)
end
