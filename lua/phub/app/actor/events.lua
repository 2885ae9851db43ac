-- actor.emit: publishes events in batches, on the topic of the actor's notices (doc/dev/events_design.md).
--
-- A method's batch follows the notice of its commit, so a subscriber knows when its view is new enough. The batch also
-- carries the state of that commit, since a subscriber skips states.
local ask = require "phub.peer.ask"
local context = require "phub.app.actor.base.context"
local core = require "phub.core"
local idle_states = require "phub.app.actor.base.idle_states"
local jobs = require "phub.app.actor.tasks.jobs"
local json = require "phub.json"
local mistakes = require "phub.app.actor.base.mistakes"
local notices = require "phub.app.actor.state.notices"
local once = require "phub.app.once"
local records = require "phub.app.actor.state.records"
local schema = require "phub.internal.schema"

local events = {}

--- The question of phub.app.actor.barrier. Any answer will do.
events.PING = "events_ping"
ask.handle(events.PING, function() return true end)

---@class phub.actor.emit_options
---@field to string  the `sub` of the only user who gets the event

---@class phub.actor.event
---@field members string  the members `event` and `data` of a JSON object
---@field to? string

---@class phub.actor.batch
---@field id string  of the actor. Actors with very long names may share a topic
---@field events phub.actor.event[]
---@field bytes integer  an estimate of their memory
---@field has_gap? true  other events were lost after these
---@field incarnation? integer  this field and the next are absent if the batch only reports a gap
---@field sender? phub.pid
---@field packed? string  the state that a method has committed with the events
---@field lacks_notice? true  the notice of the last change was not published
---@field task? string  the child id of the sender, if that is a task or an item

local MAX_NAME, MAX_DATA_BYTES, MAX_BATCH_BYTES = 255, 64 << 10, 512 << 10
local OVERHEAD_BYTES = 128 -- of an event in a queue
local PACE_BYTES = 1 << 20 -- a quarter of what the link to a node queues before its topics drop messages
local RULES = { to = function(value) return type(value) ~= "string" and "the sub of a user" or nil end }

--- What an event counts against the limits of batches and queues.
---@param event phub.actor.event
---@return integer
function events.size(event) return #event.members + #(event.to or "") + OVERHEAD_BYTES end

---@param name any
---@param data any
---@param options any
---@return phub.actor.event
local function new_event(name, data, options)
  local quoted = not schema.string(MAX_NAME)(name) and json.encode(name)
  if not quoted then
    mistakes.raise("actor.emit: a name of 1 to %d bytes of UTF-8 expected, got %s", MAX_NAME, schema.describe(name))
  end
  if options ~= nil then mistakes.check_options("actor.emit", options, RULES) end
  if options and not options.to then
    mistakes.raise "actor.emit: the option to is nil: leave out the options to reach all watchers"
  end
  local text, err = core.json_encode_public(data)
  if not text then mistakes.raise("actor.emit: the data cannot be written as JSON: %s", assert(err).message) end
  if #text > MAX_DATA_BYTES then
    mistakes.raise("actor.emit: the data has %d bytes as JSON, and the limit is %d", #text, MAX_DATA_BYTES)
  end
  return { members = '"event":' .. quoted .. ',"data":' .. text, to = options and options.to }
end

-- ---- Publishing

---@param id string
local function publish_gap(id) core.publish(notices.topic(id), { id = id, events = {}, bytes = 0, has_gap = true }) end

local gap_reporters = {} ---@type table<phub.pid, phub.pid>  by the actor's process, which can outlive the actor

--- A process that is killed loses the messages that wait for its commit, although that commit may succeed.
---@param pid phub.pid
---@param id string
local function report_kill(pid, id)
  local _ <close> = setmetatable({}, { __close = function() gap_reporters[pid] = nil end })
  core.monitor(pid)
  local reason = core.receive()[4]
  if reason == "killed" or reason == "noproc" then publish_gap(id) end
end

--- Must not be intercepted.
---@param instance phub.actor.instance
---@param batch phub.actor.batch
local function publish(instance, batch)
  local pid, id = core.self(), batch.id
  gap_reporters[pid] = gap_reporters[pid] or core.spawn_unheld(function() report_kill(pid, id) end)
  batch.sender, batch.lacks_notice = pid, instance.owes_notice or nil
  if not core.publish(notices.topic(id), batch) then publish_gap(id) end
end

--- The batches of all methods that share a commit leave at once. So a watched actor waits for its commit now and then.
---@param instance phub.actor.instance
---@param child phub.once.instance
---@param batch phub.actor.batch  of a method whose state has been saved
local function pace(instance, child, batch)
  instance.unpaced_bytes = (instance.unpaced_bytes or 0) + batch.bytes + #batch.packed
  if instance.unpaced_bytes < PACE_BYTES then return end
  instance.unpaced_bytes = 0
  if next(core.subscribers(notices.topic(batch.id))) then child:checkpoint() end
end

---@param instance phub.actor.instance
---@param child phub.once.instance
---@param event phub.actor.event
local function emit_in_task(instance, child, event)
  if once.is_retracing() then return end
  local job = assert(instance.job)
  core.once_intercept(false)
  local ok, err = pcall(publish, instance, {
    id = jobs.owner_id(job), events = { event }, bytes = events.size(event), incarnation = job.incarnation,
    task = child.id,
  })
  core.once_intercept(true)
  if not ok then error(err, 0) end
end

---@param instance phub.actor.instance
---@param child phub.once.instance
---@param event phub.actor.event
local function emit_in_method(instance, child, event)
  local run = assert(child.run)
  if not run.after_commit then
    local new = { id = child.id, events = {}, bytes = 0, incarnation = records.incarnation(instance) }
    instance.batch = new
    run:on_commit(function()
      instance.batch, new.packed = nil, idle_states.pack(instance.data)
      if not new.packed then return publish_gap(new.id) end
      publish(instance, new)
      pace(instance, child, new)
    end)
  end
  local batch = assert(instance.batch)
  local bytes = batch.bytes + events.size(event)
  if batch.has_gap or bytes > MAX_BATCH_BYTES then
    batch.has_gap = true
  else
    batch.events[#batch.events + 1], batch.bytes = event, bytes
  end
end

--- actor.emit
---@param name string
---@param data any
---@param options? phub.actor.emit_options
function events.emit(name, data, options)
  local server = once.server()
  local is_task = context.is_instance(server) and server.job ~= nil
  local instance, event = context.expect("emit", is_task), new_event(name, data, options)
  local emit = is_task and emit_in_task or emit_in_method
  emit(instance, assert(once.instance_of(core.self())), event)
end

return events
