-- The lines of `phub tail` for actors. Returns phub.inspect.tail, which has the taps.
local core = require "phub.core"
local excerpts = require "phub.inspect.excerpts"
local observers = require "phub.app.actor.observe.observers"
local registry = require "phub.app.actor.base.registry"
local senders = require "phub.app.actor.observe.senders"
local tail = require "phub.inspect.tail"

local MAX_ARGUMENTS = 10

---@return { args: any[], arg_cuts?: (phub.excerpt.cut|false)[] }
local function arguments_of(message)
  local args, cuts, has_cut = {}, {}, false
  for i = 1, math.min(message.n - 1, MAX_ARGUMENTS + 1) do
    local arg, cut = "...", "table" ---@type any, phub.excerpt.cut?
    if i <= MAX_ARGUMENTS then arg, cut = excerpts.value(message[i + 1]) end
    if arg == nil then arg = core.json_null end
    args[i] = arg
    cuts[i] = cut or false
    has_cut = has_cut or cut ~= nil
  end
  return { args = args, arg_cuts = has_cut and cuts or nil }
end

local function line_of(call, has_args)
  local message, input = call.message, call.run and call.run.message
  local sender = call.kind == "task" and senders.text("actor", call.id) or senders.text(senders.of(message, input))
  local line = { actor = call.id,
    method = excerpts.name(observers.method_name(call)), sender = excerpts.name(sender), outcome = call.outcome,
    ms = call.ms, trace_id = senders.trace_id(message, input) }
  excerpts.set_reason(line, call.reason)
  if not has_args then return line end
  local shortened = call.args or arguments_of(message)
  line.args = shortened.args
  line.arg_cuts = shortened.arg_cuts
  line.result, line.result_cut = excerpts.value(call.result)
  return line
end

---@param tap phub.tail.tap
---@return fun() detach
local function attach(tap)
  local observer, target, has_args = {}, tap.filter.target, tap.filter.has_args
  local function is_shown(call)
    return not call.is_hidden and (not target or call.type == target or call.id == target)
  end
  function observer.began(call) -- the method may change its arguments
    if has_args and is_shown(call) then call.args = call.args or arguments_of(call.message) end
  end
  function observer.ended(call)
    if is_shown(call) then tap:add(function() return line_of(call, has_args) end) end
  end
  observers.add(observer)
  return function() observers.remove(observer) end
end

local function has_target(target) return (registry.get(target) or registry.parse_id(target)) ~= nil end

tail.set_actors { attach = attach, has_target = has_target }

return tail
