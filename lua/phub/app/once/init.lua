-- The entry to `exactly_once` (doc/dev/once_protocol.md). Other units use no other module of this directory, and change
-- instances and runs only through their methods. In the other direction, phub.app.once calls only a host (base/host.lua).
local actions = require "phub.app.once.effects.actions"
local ambiguities = require "phub.app.once.effects.ambiguities"
local attempts = require "phub.internal.attempts"
local backlog = require "phub.app.once.delivery.backlog"
local call_sites = require "phub.app.once.replay.call_sites"
local callback = require "phub.app.once.callback"
local caller = require "phub.app.once.delivery.caller"
local cancels = require "phub.app.once.delivery.cancels"
local caught = require "phub.app.once.replay.caught"
local conditions = require "phub.app.once.effects.conditions"
local contexts = require "phub.app.once.base.context"
local control = require "phub.app.once.control"
local core = require "phub.app.core"
local deadlock = require "phub.app.once.delivery.deadlock"
local dry = require "phub.app.once.base.dry"
local due_times = require "phub.app.once.replay.due_times"
local erasure = require "phub.app.once.erasure"
local formats = require "phub.app.once.replay.formats"
local hosts = require "phub.app.once.base.host"
local in_use = require "phub.app.in_use"
local instances = require "phub.app.once.base.instance"
local intercept = require "phub.app.once.effects.intercept"
local error_quoting = require "phub.app.once.replay.error_quoting"
local key_order = require "phub.app.once.replay.key_order"
local lives = require "phub.app.once.base.lives"
local markers = require "phub.app.once.replay.markers"
local journal = require "phub.app.once.replay.journal"
local mistakes = require "phub.app.once.replay.mistakes"
local notes = require "phub.app.once.replay.notes"
local origins = require "phub.app.once.base.origins"
local outside = require "phub.app.once.effects.outside"
local passive = require "phub.app.once.base.passive"
local records = require "phub.app.once.base.records"
local rehearsal = require "phub.app.once.replay.rehearsal"
local rules = require "phub.app.once.replay.rules"
local server = require "phub.app.once.server"
local server_state = require "phub.internal.server_state"
local stable_ids = require "phub.app.once.replay.stable_ids"
local timers = require "phub.app.once.effects.timers"
local transactions = require "phub.app.once.effects.transactions"
local unordered_loops = require "phub.app.once.replay.unordered_loops"
local values = require "phub.app.once.base.values"
local waits = require "phub.app.once.effects.waits"

local once = {}

core.once_set_key_order(key_order.current, unordered_loops.note)
core.set_error_quoting(error_quoting.current)
core.json_set_null_rule(function() return rules.apply "json_nulls" end)
core.set_catch_observer(caught.add)
server_state.check_caller = intercept.get_state

-- ---- Servers

once.set_host = hosts.set
once.digest_of = call_sites.digest_of
once.INCARNATION = records.INCARNATION
once.enable_rehearsals = rehearsal.enable
once.report_mistake = rehearsal.report
once.has_rehearsals = rehearsal.is_enabled
once.observe_cycles = deadlock.observe
once.dispatch = server.dispatch
once.interrupted = callback.interrupted

---@type fun(pid: phub.pid): phub.once.instance?
once.instance_of = core.once_instance

--- The message whose callback is running or suspended in that process.
---@param pid phub.pid
---@return phub.once.input?
function once.input_of(pid)
  local self = core.once_instance(pid)
  if not self then return nil end
  return self.run and self.run.message or self.journal and self.journal.head.message
end

--- The state of a gen_server as its program knows it.
---@param module table
---@param state any
---@return any
function once.visible_state(module, state) return hosts.of(module).visible_state(state) end

-- ---- Contexts and origins

once.enter = contexts.enter
once.context = contexts.current
once.subject = contexts.subject
once.enter_origin = origins.enter
once.entered_origin = origins.entered
once.origin = origins.current
once.origin_of_child = origins.from_child
once.sender_origin = origins.of_message
once.trace = origins.trace

-- ---- Calls and outcomes

once.call_with_key = caller.call
once.cast_with_key = caller.cast
once.check_key_options = caller.check_options
once.new_id = values.new_id
once.pack = values.pack
once.show = values.show
once.portable = values.portable
once.failure = values.failure
once.result = values.result

-- ---- The running callback

once.server = notes.server
once.is_journalled = notes.is_journalled
once.has_rule = rules.apply
once.is_caught_error = caught.is_error
once.effects = notes.effects
once.may_refuse = notes.may_refuse
once.time = notes.time
once.timer_time = timers.time
once.recall_of_timers = timers.recall
once.raise_mistake = mistakes.raise
once.refuse_ambiguity = ambiguities.refuse
once.seed = notes.seed
once.id_seed = stable_ids.seed
once.draw = notes.draw
once.note_timer = rehearsal.note_timer
once.call_all = intercept.call_all
once.declare_query = actions.declare_query

--- Only for a callback.
---@return phub.once.run
function once.run() return core.once_instance(core.self()).run end

---@return boolean
function once.is_outbox_full() return backlog.is_outbox_full(core.once_instance(core.self())) end

--- True while a message of the calling server to this child is under way.
---@param hub string
---@param id string
---@return boolean
function once.is_sending_to(hub, id) return core.once_instance(core.self()).queues[values.address(hub, id)] ~= nil end

--- actor.changed. False if an earlier attempt has passed this place without the marker.
---@param name string
---@param is_settled boolean
---@param is_declined boolean  the run works for a task that has got false
---@return boolean
function once.pass_marker(name, is_settled, is_declined)
  local instance = core.once_instance(core.self())
  return markers.pass(instance, instance.run, name, is_settled, is_declined)
end

--- True if `pass_marker` would decide now.
---@param name string
---@return boolean
function once.is_marker_undecided(name)
  local run = once.run()
  local is_answered = run.markers ~= nil and run.markers[name] ~= nil
  return run.phase == "executing" and not (is_answered or waits.is_retracing())
end

once.erase = erasure.request

-- ---- Tasks

once.run_task = waits.run_task
once.await_condition = conditions.await
once.is_retracing = waits.is_retracing
once.check_complete = waits.check_complete
once.recorded_call = waits.recorded_call
once.last_rollback = waits.last_rollback
once.delegate = waits.delegate
once.cancel = waits.cancel
once.cancel_delegate = waits.cancel_delegate
once.cancel_error = cancels.error
once.count_fenced_call = cancels.count_fenced_call
once.note_cancel = waits.note_cancel
once.is_cancelled_here = waits.is_cancelled_here

-- ---- Requests to outside services

once.request_context = outside.context
once.request = outside.request
once.step = outside.step
once.prepare_stream = outside.prepare_stream
once.pass_line = outside.pass_line
once.key_in_step = outside.key_in_step

-- ---- SQL

once.transact = transactions.make
once.read_sql = transactions.read
once.admit_unnamed_transaction = transactions.admit_unnamed

--- xpcall for the view of an actor.
once.call_view = xpcall

--- Gives views a context from now on. Only phub.sql asks for it, so other programs do not pay for it.
function once.track_views()
  rawset(once, "call_view", function(...)
    local _ <close> = contexts.enter { kind = "view", subject = {} }
    return xpcall(...)
  end)
end

-- ---- Reads

once.set_read_transport = passive.set_transport
once.run_read = passive.run
once.perform_read = passive.perform
once.call_passively = passive.call
once.check_may_act = passive.check_may_act

-- ---- Dry replays

once.run_dry = dry.begin
once.stop_dry = dry.stop
once.has_effect = journal.has_effect

---@return boolean
function once.is_dry() return dry.examiner ~= false end

-- ---- For phub.meter and phub.log

attempts.current = notes.replayed_run
attempts.trace = origins.trace

function attempts.owner()
  local self = core.once_instance(core.self())
  if not self.run.is_task then return { hub = self.hub, id = self.id } end
end

function attempts.is_repeating() return notes.replayed_run() ~= nil and waits.is_retracing() end

-- ---- For operators

once.due_time = due_times.of
once.is_unreadable = formats.is_unreadable
once.status = control.status
once.has_lost_field = control.has_lost_field
once.pid_of = control.pid_of
once.running = control.running
once.stuck = control.stuck
once.tasks = control.tasks
once.erase_unlisted_tasks = control.erase_unlisted_tasks
once.is_gone = cancels.is_gone
once.check_erasure = cancels.check_erasure
once.is_owner_erased = cancels.is_owner_erased
once.cancel_unlisted_tasks = control.cancel_unlisted_tasks
once.answer = control.answer
once.envelope = values.envelope
once.find_start = lives.find_start
once.life_of = lives.of_state
once.JOURNAL = instances.JOURNAL
once.CAST = instances.CAST

--- Loaded only by programs that use phub.sql.
function once.transaction_ids() return require "phub.app.once.effects.transaction_ids" end

-- That module monitors nodes, so it is loaded only when it is needed.
local function suspensions() return require "phub.app.once.suspensions" end

--- Why a child is suspended; nil if no node has reported that it is.
---@param hub string
---@param id string
---@return string?
function once.suspension_of(hub, id) return suspensions().error_of(hub, id) end

--- Takes another node's list of suspended children.
---@param node string
---@param list phub.once.suspensions
function once.receive_suspensions(node, list) suspensions().receive(node, list) end

in_use.once = once

return once
