-- The second pass of a check. A private hub runs each batch of children dry, with their real migrations, timers and rows.
local core = require "phub.core"
local once = require "phub.app.once"
local phub = require "phub"
local registry = require "phub.app.actor.base.registry"
local sandbox = require "phub.app.command.check.sandbox"
local verdicts = require "phub.app.command.check.verdicts"

local replays = {}

local POLL_MS = 5
local STALL_MS = 10000 -- without any verdict, after which the remaining children count as hanging

---@class phub.check.replays
---@field found phub.check.findings
---@field census phub.check.census
---@field progress phub.check.progress
---@field directory string  for the hub
---@field pending? table<string, phub.check.child>  the children of the batch that have no verdict yet
---@field judged_at? number

---@param self phub.check.replays
---@param instance phub.once.instance
local function on_loaded(self, instance)
  local child = self.pending[instance.id]
  if not child or child.run then return once.stop_dry(instance, "idle") end
  child.pid = instance.pid
  child.run = verdicts.describe(instance.id, child.job, instance)
  for timer, finding in pairs(child.timers) do
    if core.server_running_timer(timer) then self.found:add(instance.id, finding) end
  end
  for _, entry in ipairs(instance.journal and instance.journal.entries or {}) do
    if entry.marker and not entry.is_settled then self.census:count_first_form(child.run.id, entry.marker) end
  end
end

---@param self phub.check.replays
---@param instance phub.once.instance
---@param stop phub.once.dry_stop
---@param detail any
local function on_stopped(self, instance, stop, detail)
  local child = self.pending[instance.id]
  if not child or child.pid ~= instance.pid then return end -- a process that has crashed gets no verdict
  local finding, is_complete = verdicts.judge(child.run, instance, stop, detail)
  if finding then self.found:add(child.run.id, finding) end
  if not is_complete then self.found.has_unreplayed = true end
  for name, answer in pairs(instance.run and instance.run.markers or {}) do
    if not answer then self.census:count_false(child.run.id, name) end
  end
  self.pending[instance.id] = nil
  self.judged_at = core.now()
end

---@param self phub.check.replays
local function await_verdicts(self)
  self.judged_at = core.now()
  while next(self.pending) and core.now() < self.judged_at + STALL_MS do
    core.sleep(POLL_MS)
    self.progress:step()
  end
  for id, child in pairs(self.pending) do
    local run = child.run or verdicts.describe(id, child.job)
    self.found:add(run.id, verdicts.hanging(run))
    self.found.has_unreplayed = true
    if child.pid then core.kill(child.pid, "kill") end
  end
  self.pending = {}
end

---@param self phub.check.replays
---@param number integer
---@param entries string
local function run_batch(self, number, entries)
  local identity = number << 40 -- the node remembers the starts of earlier batches
  assert(core.make_storage_directory(self.directory))
  assert(core.restore_directory(self.directory, registry.HUB, entries, identity))
  local hub = assert(sandbox.start_hub { hub_id = registry.HUB, storage = self.directory })
  await_verdicts(self)
  phub.stop(hub)
  core.remove_storage_directory(self.directory)
end

---@param self phub.check.replays
---@param batches phub.check.batches
function replays.run(self, batches)
  require "phub.app.actor.base.hub".has_started = true
  once.run_dry {
    loaded = function(instance) on_loaded(self, instance) end,
    stopped = function(instance, stop, detail) on_stopped(self, instance, stop, detail) end,
  }
  for number = 1, #batches.pieces do
    local entries
    entries, self.pending = batches:read(number, self.found)
    if next(self.pending) then run_batch(self, number, entries) end
    self.progress:advance(1)
  end
end

return replays
