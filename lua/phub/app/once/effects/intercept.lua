-- What phub's functions do inside a callback that has a journal, and in the processes that such a callback spawns.
--
-- lua/src/app/handler.c calls these with the function's own implementation, followed by its arguments.
local actions = require "phub.app.once.effects.actions"
local ambiguities = require "phub.app.once.effects.ambiguities"
local backpressure = require "phub.app.once.delivery.backpressure"
local callable = require "phub.internal.callable"
local caller = require "phub.app.once.delivery.caller"
local casts = require "phub.app.once.effects.casts"
local core = require "phub.app.core"
local dry = require "phub.app.once.base.dry"
local due_times = require "phub.app.once.replay.due_times"
local inbox = require "phub.app.once.delivery.inbox"
local journal = require "phub.app.once.replay.journal"
local mistakes = require "phub.app.once.replay.mistakes"
local notes = require "phub.app.once.replay.notes"
local passive = require "phub.app.once.base.passive"
local program = require "phub.internal.program"
local reads = require "phub.app.once.replay.reads"
local rehearsal = require "phub.app.once.replay.rehearsal"
local sleeps = require "phub.app.once.effects.sleeps"
local succession = require "phub.app.once.delivery.succession"
local timers = require "phub.app.once.effects.timers"
local values = require "phub.app.once.base.values"
local wrapped = require "phub.internal.wrapped"

local intercept = {}

local NO_OPTIONS = {}

local function misuse(text, ...) error(core.error("invalid_argument", text:format(...)), 0) end

-- The instance and its run, if this code is a callback of an exactly_once child, and outside of a step.
local function current()
  local self = core.once_instance(core.self())
  local run = self and self.exactly_once and self.run
  if run and run.phase ~= "stepping" then return self, run end
  if run or not self then passive.check_may_act() end
end

-- A step's function, or a process that a callback has spawned. A replay may run these again.
local function may_be_repeated()
  local self = core.once_instance(core.self())
  return core.once_is_intercepted() and (not self or self.exactly_once)
end

local function name_of(hub) return type(hub) == "string" and hub or core.is_hub(hub) and hub.hub_id or nil end

-- The hub's id, or nil if the arguments are ones that the function itself refuses.
local function hub_id_of(hub, target, message)
  local id = values.id_of(target)
  if message == nil or values.is_envelope(message) or type(id) ~= "string" or #id == 0 then return nil end
  return name_of(hub)
end

local function is_exactly_once(hub, target)
  local kind = core.once_kind(hub, values.id_of(target))
  if kind then return kind == "exactly_once" end
  if type(target) == "table" then return target.exactly_once == true end
  return nil
end

local function require_key(hub, target)
  if not may_be_repeated() then return end
  local known = is_exactly_once(hub, target)
  if known or known == nil and values.kind_of(hub, target, 5000) == "exactly_once" then
    misuse("a replay would repeat this message to %s: from a step, or from a process that a callback has spawned, " ..
      "use call with the option key", values.id_of(target))
  end
end

-- The message for the outbox, or nil and an error that every replay gets as well.
local function prepare(kind, hub, target, message, options)
  if type(options) ~= "table" then options = options == nil and NO_OPTIONS or { timeout = options } end
  for name, value in next, options do
    if name == "key" or name == "key_lifetime" then
      misuse("a message from a callback of an exactly_once child takes effect once already: leave out the option %s",
        name)
    elseif name == "timeout" and kind == "call" and value ~= math.huge then
      misuse("a call from a callback of an exactly_once child waits until its outcome is known: " ..
        "leave out the timeout, or use a cast and a timer")
    elseif name ~= "timeout" and name ~= "metadata" then
      return core.refuse("invalid_option", tostring(name), "there is no such option")
    end
  end
  local body, err = core.once_pack(message, "message")
  if not body then return nil, err end
  return { kind = kind, hub = hub, to = target, body = body, metadata = options.metadata }
end

---@type table<table, { spec: phub.hub_child_spec, packed: string }>  by the callback's own table
local spec_copies = setmetatable({}, { __mode = "k" })

-- Casts share the copy for as long as the spec has the same contents.
local function copy_spec(spec)
  local known = spec_copies[spec]
  if known and core.equals_packed(spec, known.packed) then return known.spec end
  local _, err = core.once_check_spec(spec)
  if err then return nil, err end
  local packed, problem = core.once_pack(spec, "cast.to")
  if not packed then return nil, problem end
  known = { spec = core.once_unpack(packed), packed = packed }
  spec_copies[spec] = known
  return known.spec
end

-- A cast is sent after its callback has gone on, so its spec is checked and copied at once.
local function prepare_detached(...)
  local cast, err = prepare(...)
  if not cast then return nil, err end
  if type(cast.to) == "table" then cast.to, err = copy_spec(cast.to) end
  if cast.metadata and not err then cast.metadata, err = core.copy(cast.metadata, "cast.metadata") end
  if err then return nil, err end
  return cast
end

-- The hubs of a node that leaves end in any order. The child's next instance then delivers the message.
local function missing_hub(self, hub)
  if core.is_alive(hub) or core.once_is_stopping(self.hub) then return nil end
  return core.error("invalid_argument",
    ("hub %s does not run on this node: start it on every node that runs this child"):format(hub))
end

local function nested_call(self, run, hub, target, message, options)
  local id = values.id_of(target)
  if hub == self.hub and id == self.id then
    return nil, core.error("calling_self", "a process cannot answer its own call")
  end
  local outgoing, err = prepare("call", hub, target, message, options)
  if not outgoing then return nil, err end
  local refusal = missing_hub(self, hub)
  if not refusal and is_exactly_once(hub, target) == false then refusal = actions.wrong_target(target) end
  return values.result(actions.call(self, run, outgoing, refusal))
end

function intercept.hub_call(call, hub, target, message, options)
  local hub_id = hub_id_of(hub, target, message)
  if not hub_id then return call(hub, target, message, options) end
  local self, run = current()
  if self then return nested_call(self, run, hub_id, target, message, options) end
  local has_key = type(options) == "table" and options.key ~= nil
  if has_key then return caller.check_and_call(call, hub_id, target, message, options) end
  require_key(hub_id, target)
  return call(hub, target, message, options)
end

---@class phub.once.listed_call
---@field to string|phub.hub_child_spec
---@field message any
---@field options? table|number
---@field origin? phub.once.origin  by default that of the run

--- Calls different children at once, none of which is the caller. Only for a callback, outside of a step.
---@param hub string
---@param calls phub.once.listed_call[]
---@return phub.once.outcome[]
function intercept.call_all(hub, calls)
  local self, run = assert(current())
  local outcomes, messages, positions = {}, {}, {}
  for position, call in ipairs(calls) do
    local message, err = prepare("call", hub, call.to, call.message, call.options)
    if message then
      message.origin = call.origin
      table.insert(messages, message)
      table.insert(positions, position)
    else
      outcomes[position] = { error = err }
    end
  end
  for i, entry in ipairs(actions.call_all(self, run, messages, missing_hub(self, hub))) do
    outcomes[positions[i]] = entry.outcome
  end
  return outcomes
end

intercept.after_stop = succession.call

function intercept.hub_cast(cast, hub, target, message, options)
  local hub_id = hub_id_of(hub, target, message)
  local self, run = current()
  if hub_id and not self then require_key(hub_id, target) end
  if not hub_id or not self then return cast(hub, target, message, options) end
  local outgoing, err = prepare_detached("cast", hub_id, target, message, options)
  if not outgoing then return nil, err end
  actions.cast(self, run, outgoing, missing_hub(self, hub_id) or backpressure.refusal(self, run, outgoing))
  return true
end

function intercept.server_call(call, ...)
  if current() then
    misuse("a replay would repeat a call by pid or name: call an exactly_once child by its id, " ..
      "and any other process inside gen_server.step")
  end
  return call(...)
end

--- Precedes gen_server.get_state.
function intercept.get_state()
  local _, is_in_step = notes.server()
  if is_in_step ~= false then return end
  mistakes.raise(program.place(), "a replay would read another state: call gen_server.get_state inside a step")
end

function intercept.subscribe(subscribe, ...)
  local self = current()
  if self and self.host.drops_topics then
    mistakes.raise(program.place(), "an actor would drop the messages of a topic, since it handles only calls, " ..
      "casts and timers: let a process subscribe, and cast to the actor")
  end
  return subscribe(...)
end

-- Sends after the commit, with the arguments as they are now. The message is argument number `at`.
local function hold(at, send, ...)
  local _, run = current()
  local arguments = table.pack(...)
  if not run or arguments[at] == nil or values.is_envelope(arguments[at]) then return send(...) end
  for i = 1, arguments.n do
    if type(arguments[i]) == "table" then
      local copy, err = core.copy(arguments[i], i == at and "message" or "argument")
      if not copy then return nil, err end
      arguments[i] = copy
    end
  end
  local _, err = core.copy(arguments[at], "message")
  if err then return nil, err end
  run:add("held", function() return send(table.unpack(arguments, 1, arguments.n)) end)
  return true
end

function intercept.send(send, ...) return hold(2, send, ...) end

-- True if a send could overtake a cast, or be overtaken while its child is looked up.
local function needs_outbox(self, run, hub, id)
  if not core.is_alive(hub) then return false end
  return actions.has_casts_to(self, run, values.address(hub, id)) or not core.once_kind(hub, id)
end

function intercept.hub_send(send, hub, target, message, options)
  local hub_id = hub_id_of(hub, target, message)
  local self, run = current()
  if not (hub_id and self and needs_outbox(self, run, hub_id, values.id_of(target))) then
    return hold(3, send, hub, target, message, options)
  end
  local outgoing, err = prepare_detached("send", hub_id, target, message, options)
  if not outgoing then return nil, err end
  local refusal = backpressure.refusal(self, run, outgoing)
  if refusal then error(refusal, 0) end
  actions.send(run, outgoing)
  return true
end

function intercept.server_cast(cast, dest, ...)
  if type(dest) == "table" and dest.hub ~= nil then return cast(dest, ...) end -- it comes back as hub_cast
  return hold(2, cast, dest, ...)
end

local function is_from(from)
  return type(from.hub) == "string" and type(from.child) == "string" and type(from.call or from.key) == "string"
end

function intercept.reply(reply, from, value)
  local self = core.once_instance(core.self())
  local run = self and self.run and self.run.phase ~= "stepping" and self.run
  local has_receipt = type(from) == "table" and is_from(from)
  if not has_receipt and (not run or type(from) ~= "userdata") then return reply(from, value) end
  local outcome, err = values.reply(value)
  local hub, id, kind = core.once_child()
  local is_own = not has_receipt or from.hub == hub and from.child == id and kind ~= "plain"
  if run and is_own then
    run:reply(core.copy(from), outcome)
  elseif from.exactly_once then
    misuse("only a callback of child %s can reply to this call: send the result to that child, which replies",
      from.child)
  elseif not is_own then
    caller.reply(from, outcome)
  elseif self then -- otherwise the call went to an earlier instance, and has failed with it
    inbox.resolve(self, from, outcome)
  end
  if err then return nil, err end
  return true
end

-- Lua would blame a wrong argument on this file, and not know the function's name.
local function blame_caller(ok, ...)
  if ok then return ... end
  local err = ...
  local number, problem = (type(err) == "string" and err or ""):match "^bad argument (#%d+) to '.-' (.*)$"
  if not number then error(err, 0) end
  local name, place = debug.getinfo(2, "n").name or "?", program.place()
  error(("%sbad argument %s to '%s' %s"):format(place and place .. ": " or "", number, name, problem), 0)
end

-- A task may go on to wait for the process, and no journal sees that wait.
local function commit_before_effect(self, run)
  local is_new = run.phase == "executing" and not journal.is_retracing(self, run)
  if is_new then casts.send_early(self, run) end
  actions.commit_journal(self, run)
end

-- Spawns and signals happen at once. They must not act on results that a replay would not get.
function intercept.effect(act, ...)
  local self, run = current()
  if self and run then
    run:check_outside_on_line "a spawn or a signal"
    due_times.check_not_early(self, run)
    if dry.examiner then dry.stop(self, "spawn") end
    if run.rehearses then rehearsal.stop(run, { text = "it spawns or signals a process" }) end
    run.has_acted, run.has_spawned = true, true
    reads.keep(self, run)
    if coroutine.isyieldable() then commit_before_effect(self, run) end
  end
  if core.once_instance(core.self()) then core.once_set_respawned(run and run.rules.refused_repetitions) end
  return blame_caller(pcall(act, ...))
end

local function request(kind, is_single, act, hub, children, options)
  local requests = require "phub.app.once.effects.starts_and_stops"
  local self, run = current()
  local hub_id, ids = name_of(hub), requests.ids_of(kind, is_single and { children } or children)
  local is_valid = hub_id and (options == nil or type(options) == "table")
  if not (self and run and run.rules.recorded_starts and ids and ids[1] and is_valid and coroutine.isyieldable()) then
    return intercept.effect(act, hub, children, options)
  end
  local described = { kind = kind, hub = hub_id, ids = ids, options = options or NO_OPTIONS,
    submit = function(all_options) return act(hub, children, all_options) end }
  if not requests.has_entry(self, run, described) then return intercept.effect(act, hub, children, options) end
  return requests.make(self, run, described)
end

function intercept.start_child(...) return request("start", true, ...) end

function intercept.start_children(...) return request("start", false, ...) end

function intercept.stop_child(...) return request("stop", true, ...) end

function intercept.stop_children(...) return request("stop", false, ...) end

function intercept.server_stop(stop, ...)
  if current() then
    misuse("gen_server.stop waits without a limit, and the other child may need this one in order to end: cast a " ..
      "message that makes it return gen_server.stopping, or use stop_child")
  end
  return stop(...)
end

function intercept.timer(change, ...)
  local self, run = current()
  if not self or not run then misuse("a replay skips a step, and would lose this timer: change it after the step") end
  if run.rehearses then
    run:add("timers", run.rehearses.timers[#run.timers + 1] or false)
    return run.timers[#run.timers]
  end
  return timers.change(self, run, change, ...)
end

function intercept.cancel_message(cancel, timer)
  local run = notes.replayed_run()
  if not run then return cancel(timer) end
  return timers.cancel_message(core.once_instance(core.self()), run, cancel, timer)
end

local function has_durable_sleeps()
  local self = core.once_instance(core.self())
  return self and self.host.has_durable_sleeps
end

function intercept.sleep(sleep, ms)
  local self, run = current()
  if ms < 0 then
    if not has_durable_sleeps() then return sleep(ms) end -- raises
    if not (run and run.rules.logged_sleeps) then return end
    ms = 0
  end
  if not self or not run then return sleep(ms) end
  return sleeps.make(self, run, sleep, ms)
end

local UNNAMED = "this step has no name, so a replay could give it the result of another one: write " ..
  'gen_server.step("name", fn)'

function intercept.step(_, name, fn)
  local self, run = current()
  fn = callable.to_function(fn)
  local lacks_name = self and not name and not wrapped.name_of(fn)
  if lacks_name then ambiguities.refuse(program.place() or program.place_of(fn), UNNAMED) end
  if self then return actions.step(self, run, name, fn) end
  misuse("gen_server.step works only in handle_call, handle_cast and handle_info of a child with " ..
    "exactly_once = true, and not inside another step: elsewhere call the function directly")
end

return intercept
