-- Runs many readers on one commit, for watches (doc/dev/live_design.md). An actor with rows is read on its node, with
-- one checkpoint for the batch. Any other is read on the calling node.
local commits = require "phub.app.actor.state.commits"
local core = require "phub.app.core"
local find_observers = require "phub.app.actor.base.find_observers"
local format = require "phub.app.rows.format"
local once = require "phub.app.once"
local pieces = require "phub.app.actor.base.pieces"
local readers = require "phub.app.actor.readers"
local registry = require "phub.app.actor.base.registry"
local states = require "phub.app.actor.state.states"

--- After MS or MAX_BYTES, a batch begins no further run. A run is killed after MS, or in a slow batch after SLOW_MS.
local read_batches = { MS = 50 }

local MAX_BYTES = 1 << 20
local SLOW_MS = 5000
local WAIT_MS = 10000 -- for the network and the storage
local WAKE_MS = 1000

---@class phub.actor.batch_read
---@field message phub.actor.message
---@field caller string|false

---@class phub.actor.batch_run
---@field outcome? phub.once.outcome  nil if it was killed or is unknown
---@field ms number
---@field is_personal? true  it has asked for its caller
---@field has_read_clock? true
---@field find? { place: string? }  its first find or count
---@field is_unknown? true  the node's code has no such reader

---@class phub.actor.batch_answer
---@field runs phub.actor.batch_run[]  of the first reads; at least one
---@field cpu_ms number
---@field revision string  of the state and the rows; empty if the actor does not exist
---@field packed? string|false  that state, if `allow` takes it
---@field node? string  the actor's node, if the batch has run there

---@class phub.actor.batch_source
---@field def phub.actor.definition
---@field name string
---@field commit phub.actor.commit

-- actor.caller() reads the field `caller`, so other readers and methods pay nothing for this.
local Reader = { __index = function(reader, field)
  if field ~= "caller" then return nil end
  reader.is_personal = true
  return reader.read.caller or nil
end }

local Worker = { __close = function(worker)
  if core.alive(worker.pid) then core.kill(worker.pid, "kill") end
end }

---@param reader table
---@param outcome? phub.once.outcome
---@return phub.actor.batch_run
local function run_of(reader, outcome)
  return {
    outcome = outcome, ms = core.now() - reader.began, is_personal = reader.is_personal,
    has_read_clock = reader.has_read_clock, find = reader.find,
  }
end

---@param worker { runs: phub.actor.batch_run[], reader: table? }
---@param source phub.actor.batch_source
---@param reads phub.actor.batch_read[]
local function work(worker, source, reads)
  local def, transaction, deadline, bytes = source.def, source.commit.transaction, core.now() + read_batches.MS, 0
  local _ <close> = find_observers.add(function(place)
    local reader = worker.reader
    if reader and not reader.find then reader.find = { place = place } end
  end)
  for i, read in ipairs(reads) do
    if def.readers and def.readers[read.message[1]] then
      if transaction then transaction:detach() end
      local reader = { def = def, name = source.name, transaction = transaction, read = read }
      reader.began = core.now()
      local message = core.copy(read.message)
      message.caller = read.caller or nil
      message.origin = { kind = read.caller and "user" or "backend", name = message.caller }
      worker.reader = setmetatable(reader, Reader)
      local outcome = readers.run_watched(reader, source.commit, message)
      worker.reader = nil
      if not outcome then return end
      worker.runs[i] = run_of(reader, outcome)
      bytes = bytes + #(outcome.reply or core.state_pack(outcome) or "")
    else
      worker.runs[i] = { ms = 0, is_unknown = true }
    end
    if bytes >= MAX_BYTES or core.now() >= deadline then return end
  end
end

---@param source phub.actor.batch_source
---@param revision string
---@param reads phub.actor.batch_read[]
---@param is_slow boolean
---@return phub.actor.batch_answer?, phub.error?
local function run_on(source, revision, reads, is_slow)
  local limit, done = is_slow and SLOW_MS or read_batches.MS, core.future_new()
  local worker = { runs = {} }
  worker.pid = assert(core.spawn(function()
    work(worker, source, reads)
    worker.cpu_ms = core.busy(worker.pid)
    done:resolve(true)
  end))
  local _ <close> = setmetatable(worker, Worker)
  local left = limit
  while left > 0 and not done:await(left) and core.program_alive(worker.pid) do
    left = worker.reader and worker.reader.began + limit - core.now() or limit
  end
  if worker.reader then
    table.insert(worker.runs, run_of(worker.reader))
    if is_slow then readers.fail_watched(worker.reader, ("it has not returned within %d ms"):format(limit)) end
  end
  if not worker.runs[1] then return nil, core.error("bad_state", "the actor's state cannot be read") end
  return { runs = worker.runs, cpu_ms = worker.cpu_ms or core.busy(worker.pid) or 0, revision = revision }
end

-- ---- On the actor's node

local function not_here() return nil, core.error("noproc", "the actor does not run") end

---@param id string
---@param reads phub.actor.batch_read[]
---@param is_slow boolean
---@param known string|false  the state is sent unless it has this revision. false: it is not needed
---@return phub.actor.batch_answer?, phub.error?
local function run_here(id, reads, is_slow, known)
  local def, name = registry.parse_id(id)
  local pid = core.get_pid(registry.HUB, id)
  local child = pid and once.instance_of(pid)
  local commit <close> = def and child and commits.take(def, child)
  local packed = commit and commit.packed
  if not (def and name and commit and packed) then return not_here() end
  local summary = core.once_saved_record(pid, format.SUMMARY)
  if summary == false then return not_here() end
  local revision = core.state_revision(packed, summary and core.state_pack(summary))
  local answer, err = run_on({ def = def, name = name, commit = commit }, revision, reads, is_slow)
  if not answer then return nil, err end
  if not commit:confirm(WAIT_MS) then return not_here() end
  if known and known ~= revision then answer.packed = packed end
  return answer
end

--- Handles the question `read_batch`.
---@type phub.peer.handler
function read_batches.answer(say, id, ...) return pieces.answer(say, run_here(id, ...)) end

-- ---- On the calling node

---@param id string
---@param ... any  for run_here
---@return phub.actor.batch_answer?, phub.error?
local function run_at_actor(id, ...)
  if not core.get_pid(registry.HUB, id) then core.child_await(registry.HUB, id, WAKE_MS) end
  local pid = core.get_pid(registry.HUB, id)
  if not pid then return not_here() end
  local node = pid.node
  local answer, err
  if node == core.node_self() then
    answer, err = run_here(id, ...)
  else
    answer, err = pieces.ask(node, { "read_batch", id, ... }, SLOW_MS + WAIT_MS)
  end
  if answer then answer.node = node end
  return answer, err
end

--- Where a batch would run on the actor's rows.
---@param def phub.actor.definition
---@param name string
---@return string?  nil unless the actor is awake
function read_batches.node_of(def, name)
  local pid = core.get_pid(registry.HUB, registry.id(def, name))
  return pid and pid.node
end

--- Runs the first reads on the given state or a later one.
---@param def phub.actor.definition
---@param name string
---@param packed? string|false  from states.fetch; by default the current state
---@param reads phub.actor.batch_read[]
---@param is_slow boolean
---@return phub.actor.batch_answer?, phub.error?
function read_batches.run(def, name, packed, reads, is_slow)
  local answer, err
  if packed == nil then packed, err = states.fetch(def, name, WAIT_MS) end
  if packed == nil then return nil, err end
  local revision = packed and core.state_revision(packed) or ""
  local commit = commits.of_fetched(def, packed)
  if commit then
    answer, err = run_on({ def = def, name = name, commit = commit }, revision, reads, is_slow)
  else
    answer, err = run_at_actor(registry.id(def, name), reads, is_slow, def.allow_takes_state and revision or false)
  end
  if answer and answer.revision == revision then answer.packed = packed end
  return answer, err
end

return read_batches
