-- The casts of a run, and those of them that leave before its commit.
--
-- A cast leaves with the save that marks its entry as `sent`. From then on, a replay has to repeat it.
local journal = require "phub.app.once.replay.journal"
local outbox = require "phub.app.once.delivery.outbox"
local values = require "phub.app.once.base.values"

local casts = {}

---@param message phub.once.message
---@return string
local function target_of(message) return values.address(message.hub, values.id_of(message.to)) end

--- Keeps a cast or a send until it leaves.
---@param run phub.once.run
---@param message phub.once.message
---@param number? integer  of its entry; a send has none
function casts.queue(run, message, number)
  local cast = { number = number, message = message, is_sent = number and run.entries[number].sent }
  local address = target_of(message)
  run:add("casts", cast)
  run.cast_targets = run.cast_targets or {}
  run.cast_targets[address] = run.cast_targets[address] or {}
  if number then table.insert(run.cast_targets[address], cast) end
end

---@param self phub.once.instance
---@param run phub.once.run
---@param cast phub.once.queued_cast
---@param is_early? true
local function send(self, run, cast, is_early)
  local entry = run.entries[cast.number]
  entry.sent = true
  entry.is_early = is_early
  journal.update(self, run, cast.number)
  if not cast.is_sent then outbox.add_cast(self, cast.message) end
  cast.is_sent = true
end

--- Precedes a call to this target, which comes after the casts. Those that have left early now count like any other.
--- The run's entries must be written.
---@param self phub.once.instance
---@param run phub.once.run
---@param address string
function casts.send_to(self, run, address)
  local queued = run.cast_targets[address]
  if not queued then return end
  for _, cast in ipairs(queued) do send(self, run, cast) end
  run.cast_targets[address] = {}
end

--- The same for all targets.
---@param self phub.once.instance
---@param run phub.once.run
function casts.send_all(self, run)
  for number = (run.flushed_casts or 0) + 1, #run.casts do
    local cast = run.casts[number]
    if cast.number then casts.send_to(self, run, target_of(cast.message)) end
  end
  run.flushed_casts = #run.casts
end

--- Precedes each wait of a run. A task's casts leave now, and their couriers commit the journal first.
---@param self phub.once.instance
---@param run phub.once.run
function casts.send_early(self, run)
  local first = (run.early_casts or 0) + 1
  local has_new_casts = run.casts[first] ~= nil
  if not (has_new_casts and run.is_task and run.rules.early_casts) then return end
  journal.write(self, run)
  for number = first, #run.casts do
    local cast = run.casts[number]
    if cast.number and not cast.is_sent then self:or_crash(send, self, run, cast, true) end
  end
  run.early_casts = #run.casts
end

return casts
