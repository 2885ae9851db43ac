-- The node's side of `phub each` and `phub restore --only`. Every request is safe to repeat.
local actor_command = require "phub.app.actor.command"
local actor_states = require "phub.app.actor.state.states"
local calls = require "phub.app.actor.calls"
local core = require "phub.app.core"
local messages = require "phub.app.actor.base.messages"
local once = require "phub.app.once"
local owner = require "phub.app.actor.tasks.owner"
local query = require "phub.app.find.query"
local registry = require "phub.app.actor.base.registry"
local rows = require "phub.hub.rows"
local states = require "phub.hub.states"

local repair = {}

---@class phub.actor.repair.facts
---@field life? string  nil: there is no such child
---@field exists? boolean  false: it was deleted, and stays for its keys
---@field matches? boolean  the plan
---@field start? integer
---@field has_journal? boolean

local HUB = registry.HUB
local CALL_MS = 5000 -- the default timeout of a call
local NO_LIFE = "none" -- of an id that had no child at the listing

local requests = {}

-- ---- Reading

local function matches(plan, id, packed)
  local selection <close> = query.selection(plan)
  selection:offer(id:sub(#plan.type + 2), packed)
  return query.rows(plan, selection)[1] ~= nil
end

-- The state as a method would see it; as it is stored if this node's code cannot use it.
---@param id string
---@param packed string
---@return string
local function as_decoded(id, packed)
  local def, name = registry.parse_id(id)
  local state = def and actor_states.decode(def, name, packed)
  return state and core.state_pack(state) or packed
end

--- Wakes nobody, and needs no declared type.
---@param id string
---@param ms number
---@param plan? phub.find.plan  sees the state after its migration, and with its defaults
---@return phub.actor.repair.facts?, phub.error?
function requests.inspect(id, ms, plan)
  local start, err = once.find_start(HUB, id, ms)
  if not start then return nil, err end
  local read = rows.exist(HUB) and rows.state_with_records or states.read_one
  local packed, problem = read(HUB, id, ms)
  local is_absent = problem and (problem.code == "no_child" or problem.code == "not_found")
  if is_absent then return {} end
  if not packed then return nil, problem end
  return {
    life = once.life_of(start, packed),
    start = start,
    exists = select(2, core.state_value(packed)) ~= nil,
    matches = plan and matches(plan, id, as_decoded(id, packed)),
    has_journal = core.state_record(packed, once.JOURNAL) ~= nil,
  }
end

local function unknown_type(id)
  return core.error("not_found", ("%s has no actor type %s"):format(core.node_self(), id:match "^[^:]*"))
end

-- ---- Calls

local function message_of(call)
  local def = registry.parse_id(call.id)
  if not def then return nil, unknown_type(call.id) end
  local args, err = actor_command.arguments(def, call)
  if not args then return nil, err end
  local message = messages.new(call.method, table.unpack(args, 1, args.n))
  message.needs_actor = true
  return message
end

---@param call phub.actor.command.call
---@return true?, phub.error?
function requests.check_call(call)
  local message, err = message_of(call)
  return message and true, err
end

--- A call with a key, which creates no actor.
---@param call phub.actor.command.call
---@return "done"|"gone"|nil, phub.error?
function requests.call(call)
  local message, problem = message_of(call)
  if not message then return nil, problem end
  local _ <close> = once.enter_origin "command"
  local reply, err = once.call_with_key(core.hub_call, HUB, call.id, message, call.options --[[@as any]])
  if err then return nil, err end
  if reply.reason == nil then return "done" end
  if reply.reason == messages.NO_ACTOR.reason then -- the method may have passed on the refusal of another actor
    local facts, failure = requests.inspect(call.id, call.options.timeout or CALL_MS)
    if not facts then return nil, failure end
    if not facts.exists then return "gone" end
  end
  return nil, messages.refusal(assert((registry.parse_id(call.id))), call.method, reply)
end

-- ---- Deleting and restoring

local function send(target, fields, ms)
  local answer, err = core.hub_call(HUB, target, once.envelope(fields), ms)
  if not answer then return nil, err end
  return answer.result, answer.error
end

-- Without its code an actor cannot begin another life in the same start, so a stop that is bound to that start is exact.
local function delete_undeclared(id, life, ms)
  local facts, err = requests.inspect(id, ms)
  if not facts then return nil, err end
  if facts.life ~= life then return facts.life and "new" or "gone" end
  local binding = once.envelope { starts = { facts.start }, is_repetition = true }
  local pending, result
  pending, err = core.stop_child(HUB, id, { awaitable = true, timeout = ms, journal = binding })
  if pending then result, err = pending:await(math.huge) end
  if result then result, err = result:format() end
  if not result then return nil, err end
  return "done"
end

---@param id string
---@param life string  from `inspect`
---@param ms number
---@return "done"|"gone"|"new"|nil, phub.error?
function requests.delete(id, life, ms)
  if not registry.parse_id(id) and not core.get_pid(HUB, id) then return delete_undeclared(id, life, ms) end
  return send(id, { op = "delete", life = life }, ms)
end

--- Orders the search for tasks and SQL outcomes that a deleted actor has left.
--- It spares those of a new actor with that id.
---@param id string
---@param ms number
---@return "done"?, phub.error?
local function erase_orphans(id, ms)
  local def = registry.parse_id(id)
  if not def then return nil, unknown_type(id) end
  local target, message = owner.erasure_notice(def, id)
  if not target then return "done" end
  local _, err = core.hub_call(HUB, target, message, ms)
  if err then return nil, err end
  return "done"
end

--- The same as an erasure. The stop of an undeclared actor leaves no key.
---@param id string
---@param life string
---@param ms number
---@return "done"|"gone"|"new"|nil, phub.error?
function requests.erase(id, life, ms)
  if life == NO_LIFE then return erase_orphans(id, ms) end
  if not registry.parse_id(id) and not core.get_pid(HUB, id) then return delete_undeclared(id, life, ms) end
  return send(id, { op = "erase", life = life }, ms)
end

--- Passes an envelope `stage`, `compare` or `restore` on.
---@param id string
---@param fields table
---@param ms number
---@return string?, phub.error?
function requests.restore(id, fields, ms)
  local def, name = registry.parse_id(id)
  if not def then return nil, unknown_type(id) end
  return send(calls.spec(def, name), fields, ms)
end

---@param request "inspect"|"check_call"|"call"|"delete"|"erase"|"restore"
---@param ... any
---@return any, phub.error?
function repair.answer(request, ...)
  if not core.is_alive(HUB) then return nil, core.error("not_alive", "no actors run on " .. core.node_self()) end
  local result, err = requests[request](...)
  if not err or err.code ~= "no_child" then return result, err end
  local is_certain = request == "call" or request == "delete" or request == "erase"
  if is_certain then return "gone" end
  return nil, core.error("again", err.message)
end

return repair
