-- The gen_server behind an actor. Its state is a phub.actor.instance, of which only `data` is saved. phub.app.once ends a
-- child whose `is_empty` holds, so an actor without data leaves nothing behind.
local added_fields = require "phub.app.actor.base.added_fields"
local ambiguities = require "phub.app.actor.state.ambiguities"
local answers = require "phub.app.actor.tasks.answers"
local code = require "phub.app.actor.base.code"
local context = require "phub.app.actor.base.context"
local core = require "phub.app.core"
local counters = require "phub.app.actor.observe.counters"
local defaults = require "phub.app.actor.state.defaults"
local entry_points = require "phub.internal.entry_points"
local gen_server = require "phub.gen_server"
local helpers = require "phub.app.actor.base.helpers"
local history = require "phub.app.actor.observe.history"
local idle_states = require "phub.app.actor.base.idle_states"
local messages = require "phub.app.actor.base.messages"
local migration = require "phub.app.actor.state.migration"
local mistakes = require "phub.app.actor.base.mistakes"
local notices = require "phub.app.actor.state.notices"
local observers = require "phub.app.actor.observe.observers"
local once = require "phub.app.once"
local owner = require "phub.app.actor.tasks.owner"
local program = require "phub.internal.program"
local readers = require "phub.app.actor.readers"
local recent_errors = require "phub.app.operator.recent_errors"
local records = require "phub.app.actor.state.records"
local registry = require "phub.app.actor.base.registry"
local schedules = require "phub.app.actor.timers.schedules"
local room = require "phub.app.actor.timers.room"
local rows = require "phub.app.actor.state.rows"
local states = require "phub.app.actor.state.states"
local timer_names = require "phub.app.actor.timers.timer_names"
local users = require "phub.app.actor.presence.users"

local server = {}

local IS_PLAIN = { ["nil"] = true, boolean = true, string = true } -- JSON holds every such result

-- The state as tables. An instance whose state is packed does not keep them.
local function data_of(instance)
  local data = instance.data
  if type(data) ~= "string" then return data end
  return states.adopt(instance.def, core.once_unpack(data))
end

-- `self` of the running method, or else the state between methods.
local function visible_state(instance)
  local data = instance.fields or instance.data
  if type(data) == "string" then return (core.once_unpack(data)) end
  return data
end

local function is_default(def, data) return core.equals_packed(data, (core.once_pack(def.state, "state"))) end

-- A refusal that has changed nothing must not create an actor, or anybody could fill the storage with such requests.
-- An event is no change, although it makes a record.
local function survives_refusal(instance, data)
  local def, has_effect, has_timer = instance.def, once.effects()
  local has_rows = instance.transaction and instance.transaction:has_writes()
  local has_changed = has_timer or has_rows or instance.task_changes or not is_default(def, data)
  if has_changed then return has_effect or once.has_rule "kept_first_changes" end
  return has_effect and (def.creators or instance.records) ~= nil
end

-- Returns the reply to a message that is phub's own or is fenced, and nil if the message's method may run.
local function intercept(instance, message)
  local def = instance.def
  if message == messages.PING then return {} end
  if message == messages.DROP_HISTORY then
    if instance.data and not def.history then history.drop(instance) end
    return {}
  end
  if not messages.is_valid(message) then
    error(('this child is an actor: call it as actor("%s")(name):method(...)'):format(def.name), 0)
  end
  if message[1] == users.REPORT then return users.report(instance, table.unpack(message, 2, message.n)) end
  local reply = message.task and owner.intercept(instance, message)
  if not reply and message.task then answers.prefetch(def) end
  if not reply and message.is_presence then reply = users.intercept(instance, message) end
  if not reply and not def.plans[message[1]] then error(mistakes.no_method(def, message[1]), 0) end
  return reply
end

local function log_refusal(instance, message, reply, reason)
  if instance.logged_reply == reply then return end
  instance.logged_reply = reply
  messages.log_refusal(select(2, core.once_child()), message, reason)
end

local function call_method(instance, plan, message)
  local def = instance.def
  local data = instance.data
  if not data then
    if message.needs_actor then return messages.NO_ACTOR end
    data = states.adopt(def, core.copy(def.state))
  end
  instance.caller = message.caller
  instance.fields = data
  local reply, cause, err = messages.reply(plan.method(data, table.unpack(message, 2, message.n)))
  if cause then log_refusal(instance, message, reply, cause) end
  if not IS_PLAIN[type(reply[1] or reply.details)] then messages.check_json(message, reply) end
  instance.fields = false
  if instance.is_deleted then
    if instance.task_changes then owner.check_dropped(instance, message[1]) end
    instance.data = nil
    return reply
  end
  local cleared = def.defaults and defaults.fill(def.defaults, data)
  if cleared then ambiguities.refuse_cleared_field(instance, message[1], cleared) end
  if err then ambiguities.check_returned_error(instance, message[1], data, err) end
  if instance.transaction then
    instance.transaction:finish()
    if instance.transaction.listed_at then ambiguities.check_listed_rows(instance, message[1], reply) end
  end
  if not instance.data then
    if reply.reason ~= nil and not survives_refusal(instance, data) then return reply end
    if def.presence then records.incarnation(instance) end
    instance.data = data
  end
  if def.drops_history then history.drop(instance) end
  if instance.task_changes then owner.finish(instance) end
  return reply
end

-- Packing the state and recording the history count for the method too.
local function name_run(instance, value)
  local def = instance.def
  if not def or def.is_hidden then return nil end
  local name = instance.call and instance.call.method or type(value) == "table" and value[1]
  return def.plans[name] and ("method %s.%s"):format(def.name, name)
end

entry_points[call_method] = function(instance, _, message)
  if instance.job then return ("task %s.%s"):format(instance.job.type, instance.job.name) end
  return name_run(instance, message)
end

---@param instance phub.actor.instance
---@param message phub.actor.message
---@param run phub.once.run
---@return phub.actor.reply
local function perform(instance, message, run)
  local plan = type(message) == "table" and instance.def.plans[message[1]]
  local is_ordinary = plan and message.n and not (message.task or message.is_presence)
  local reply = not is_ordinary and intercept(instance, message)
  if reply then return reply end
  ---@cast plan phub.actor.plan
  local lacks_actor = plan.needs_actor and not instance.data
  -- A journal with an effect has begun before the type had `reads` or `created_by`, and has to be completed.
  if (plan.is_reader or lacks_actor) and not once.effects() then
    run:skip_receipt()
    return plan.is_reader and readers.handle(instance.def, message) or messages.NO_ACTOR
  end
  return call_method(instance, plan, message)
end

local function timer_message(event)
  local is_timer = type(event) == "table" and event[1] == "timer" and type(event[2]) == "string"
  return is_timer and users.translate(timer_names.decode(event[2], (schedules.read_note(event[3])))) or nil
end

local function timer_replayed(instance, event, fired_at)
  instance.replayed_timer = { event = event, fired_at = fired_at }
end

-- A replay completes its run, but must not undo what migrate_state has done to the schedule.
local function renew(instance, event)
  local name, note, replayed = event[2], event[3], instance.replayed_timer
  local is_replayed = replayed and replayed.event[2] == name and replayed.event[3] == note
  if not is_replayed then return schedules.renew(name, note) end
  if replayed.fired_at then schedules.renew(name, note, replayed.fired_at) end
end

-- A run that has refused or was abandoned does not end its schedule, unless a deploy has removed the method.
local function timer_discarded(instance, event, cause)
  local message = timer_message(event)
  if message and not instance.def.methods[message[1]] then
    gen_server.cancel_timer(event[2])
    return
  end
  local ok, err = pcall(renew, instance, event)
  local is_replaced = not instance.replayed_timer.fired_at
  if cause and room.is_lacking(cause) and not is_replaced then room.retry(event[2], event[3]) end
  if ok then return end
  local _, id = core.once_child()
  core.log("error", ("hub %s: child %s has lost a schedule: %s"):format(registry.HUB, id, core.text(err)))
end

local function describe_message(value, show)
  if messages.is_valid(value) then return messages.describe(value, show) end
  local message = timer_message(value)
  return message and "the timer " .. messages.describe(message, show)
end

local function method_of(value)
  local message = messages.is_valid(value) and value or timer_message(value)
  return message and message[1]
end

local function place_of(instance, value)
  local message = messages.is_valid(value) and value or assert(timer_message(value))
  return program.place_of(instance.def.methods[message[1]])
end

local KINDS = { handle_call = "call", handle_cast = "cast", handle_info = "timer" }

---@return phub.actor.call?  nil for a message that names no method
local function new_call(instance, once_run, value, id)
  local def, kind = instance.def, KINDS[once_run.message.callback]
  local message = kind == "timer" and timer_message(value) or value
  if not messages.is_valid(message) then return nil end
  local is_own = def.is_hidden or not def.methods[message[1]] and message[1]:find "^phub%."
  return { def = def, id = id, type = def.name, method = message[1], kind = kind, message = message, run = once_run,
    began_at = once_run.began_at, is_hidden = is_own and true or nil }
end

local function begin_call(instance, run, value, id)
  local def, call = instance.def, new_call(instance, run, value, id)
  instance.call = call
  if not call then return end
  if def.history and not instance.history then instance.history = history.new(data_of(instance) or def.state) end
  observers.begin(call)
end

-- Observers must not be intercepted, and see no rehearsal.
local function observe(instance, run, value)
  if run.rehearses then return end
  if instance.def.is_hidden then run:mark() end -- so that its state stays unpacked: see idle_states.lua
  core.once_intercept(false)
  local begin = instance.def.begin_call or begin_call
  begin(instance, run, value, (select(2, core.once_child())))
  core.once_intercept(true)
end

---@param instance phub.actor.instance
---@param message phub.actor.message
---@param run phub.once.run
---@return phub.actor.reply
local function run_message(instance, message, run)
  if type(instance.data) == "string" then instance.data = data_of(instance) end
  local reply, call = perform(instance, message, run), instance.call
  if call and not call.reply then call.reply = reply end
  instance.has_refused = reply.reason ~= nil or reply.cancelled == true
  local has_records = instance.transaction or instance.records or instance.history
  if has_records or not instance.data then run:mark() end
  return reply
end

-- While nobody looks, a call is only counted.
local function handle_call(instance, message, run)
  local def = instance.def
  local is_observed = observers.list[1] or def.history or def.is_hidden or run.rehearses
  local method = not is_observed and def.counters and type(message) == "table" and def.counters[message[1]]
  if method then
    instance.counters, instance.began_at = method, run.began_at
  else
    observe(instance, run, message)
  end
  return run_message(instance, message, run)
end

-- Nobody receives the refusal of a cast or a timer, so it is logged.
local function leave_unanswered(instance, message, reply)
  if reply.reason ~= nil then log_refusal(instance, message, reply, reply.reason) end
  return core.noreply
end

local function handle_cast(instance, message, run)
  return leave_unanswered(instance, message, handle_call(instance, message, run))
end

local function handle_info(instance, event, run)
  local message = timer_message(event)
  observe(instance, run, event)
  if not message then
    mistakes.warn_of_message(instance.def, event)
    return core.noreply
  end
  renew(instance, event)
  return leave_unanswered(instance, message, run_message(instance, message, run))
end

local function run_failed(instance, reason, ...)
  local call, method = instance.call, instance.counters
  instance.call, instance.counters = false, false
  local outcome = observers.outcome_of_failure(...)
  if method then counters.add(method, outcome, core.now() - instance.began_at) end
  if method and outcome == "failed" then recent_errors.add(select(2, core.once_child()), method, reason) end
  if call then observers.fail(call, reason, ...) end
end

server.timer_message, server.describe_message, server.new_call = timer_message, describe_message, new_call

-- Forgets what the last method has left in the instance.
local function reset(instance, data)
  instance.records, instance.task_changes, instance.ids = nil, nil, nil
  if instance.timer_totals then instance.timer_totals, instance.schedules = nil, nil end
  instance.is_deleted, instance.refusal, instance.transaction = false, nil, nil
  instance.data = data
end

local function adopt(instance, saved) reset(instance, saved ~= nil and states.adopt(instance.def, saved) or nil) end

local function set_saved_state(instance, packed)
  if idle_states.stays_packed(instance.def, packed) then return reset(instance, packed) end
  adopt(instance, core.once_unpack(packed))
end

local function run_saved(instance, run, packed, has_changed)
  local call, method = instance.call, instance.counters
  instance.call, instance.counters = false, false
  if not run.is_marked then reset(instance, packed) end
  if method then counters.add(method, instance.has_refused and "refused" or "ok", core.now() - run.began_at) end
  if call then observers.finish(call) end
  if has_changed and not instance.def.is_hidden then notices.announce(instance) end
end

-- No method may follow a move, or the wake-up by a reader.
local function state_loaded(instance)
  local packed = core.once_saved_state(core.self())
  if packed and idle_states.stays_packed(instance.def, packed) then instance.data = packed end
end

local function ttl_of(message)
  if type(message) == "table" and type(message.ttl) == "number" then return message.ttl end
end

local migrated_states = setmetatable({}, { __mode = "k" })

-- A migration may have put tables of the module into the state.
local function migrate(def, saved, version)
  if saved == nil then return nil end
  local _, name = registry.parse_id((select(2, core.once_child())))
  local migrated, reason = migration.run(def, name, saved, version)
  if not migrated and reason ~= nil then return migrated, reason end
  if migrated == nil then migrated = saved end
  added_fields.fill(def, migrated, version)
  local packed = core.once_pack(migrated, "state")
  migrated = packed and core.once_unpack(packed) or migrated
  if type(migrated) == "table" then migrated_states[migrated] = true end
  return migrated
end

-- An earlier deploy of the same version may have had a failing migration.
local function startable_since(instance)
  local def = instance.def
  if def.is_hidden then return nil end
  if instance.is_migrated then return math.maxinteger end
  return core.hub_declare_type(registry.HUB, def.name, def.state_version)
end

-- The previous instance may have crashed between a commit and its notice.
local function restore(instance, saved)
  if migrated_states[saved] then instance.is_migrated = true end
  adopt(instance, saved)
  instance.history = nil
  notices.announce(instance)
end

local function changed_records(instance)
  local transaction = instance.transaction
  instance.transaction, instance.first_transaction = nil, once.has_rehearsals() and transaction or nil
  if instance.history and instance.data and instance.call then history.record(instance, transaction) end
  return instance.data and records.add_changes(instance, transaction and transaction:records())
end

local function attached_rows(instance) return instance.transaction and instance.transaction:attached() end

-- The code of a replay may have lost the collection.
local function attach_row(instance, collection, key)
  local is_declared = instance.def.rows and instance.def.rows[collection]
  return is_declared and rows.collection(collection):get(key)
end

local function rehearsed_difference(instance)
  local first, second = instance.first_transaction, instance.transaction
  instance.first_transaction, instance.transaction = nil, nil
  return instance.data and (first and first:difference(second) or second and second:difference(first))
end

--- The gen_server module for a type.
---@param def phub.actor.definition
---@return table
function server.module(def)
  local module = {
    init = function()
      core.once_set_actor()
      return context.new(def)
    end,
    handle_call = handle_call,
    handle_cast = handle_cast,
    handle_info = handle_info,
    prepare_handover_state = data_of,
    alter_handover_state = restore,
    state_version = def.state_version,
    migrate_state = def.migrate_state and function(saved, version) return migrate(def, saved, version) end,
  }
  return once.set_host(module, {
    ttl_of = ttl_of,
    startable_since = startable_since,
    obstacle = function(_, origin) return origin and answers.obstacle(def, origin.answers) end,
    code_digest = function() return code.digest(def) end,
    takes_runs = true,
    run_saved = run_saved,
    run_failed = run_failed,
    timer_replayed = timer_replayed,
    timer_discarded = timer_discarded,
    lacks_room = room.is_lacking,
    drops_topics = not def.is_hidden,
    set_saved_state = set_saved_state,
    state_loaded = state_loaded,
    fields_of = function(instance) return instance.fields end,
    code_of = code.of_all_types,
    attached_rows = attached_rows,
    attach_row = attach_row,
    is_default = function(instance) return not def.creators and is_default(def, instance.data) end,
    changed_records = changed_records,
    dependants = function() return owner.child_ids(def) end,
    erasure_notice = function(id) return owner.erasure_notice(def, id) end,
    has_durable_sleeps = true,
    hides_time_left = true,
    is_rehearsed = true,
    rehearsed_difference = rehearsed_difference,
    place_of = place_of,
    is_empty = function(instance) return instance.data == nil end,
    state_ended = not def.is_hidden and notices.announce or nil,
    refusal_of = helpers.refusal_of,
    visible_state = visible_state,
    describe_message = describe_message,
    method_of = method_of,
    name_run = name_run,
    is_restorable = not def.is_hidden,
    read_image = function(bytes, request) return require "phub.app.actor.image".read(def, bytes, request) end,
    describe_reply = messages.describe_reply,
  })
end

return server
