-- The update of one child, and its undoing, on the child's node. So a caller that dies leaves no child half changed.
--
-- The node repeats one idempotent step on the child's holders. That also restores a change which a crash has lost, and
-- lets another node continue if this one dies. The core's part is in core/hub/requests/restart.c.
local ask = require "phub.peer.ask"
local core = require "phub.core"
local existence = require "phub.hub.existence"
local future = require "phub.future"
local selection = require "phub.hub.selection"

local updater = {}

---@class phub.update.version
---@field spec phub.hub_child_spec  without `durable = false`, which only some copies of a spec have
---@field metadata phub.metadata

---@class phub.update.job
---@field hub string
---@field from phub.update.version
---@field to phub.update.version
---@field ms number
---@field goal "changed"|"settled"|"running"  the holders have the version; they have also applied it; the child runs
---@field was_down boolean  before the update

---@class phub.update.progress
---@field stage "unchanged"|"under_way"|"down"|"asleep"|"runs"|"runs_blank"|"failed"  see ph_update_stage
---@field reason? any  of the child's last failure

local ANSWER_MS = 2000
local MOST_PAUSE_MS = 100
local UNDO_MS = 70000 -- outlasts a move whose start hangs, during which the spec cannot change
local WITH_METADATA = { with_metadata = true }
local IS_BUSY = "another request is changing the child"

--- The errors after which a question is repeated, perhaps to another node.
updater.IS_TRANSIENT = { noconnection = true, node_receive_timeout = true, not_alive = true, partitioned = true }

---@type table<string, { to: phub.update.version, outcome: phub.future.object }>
local under_way = {} -- by hub and id

--- True if this node's registry has the child with that spec and metadata.
---@param hub string
---@param version phub.update.version
---@return boolean
function updater.is_listed(hub, version)
  local spec, _, metadata = core.child_lookup(hub, version.spec.id, WITH_METADATA)
  if spec then spec.durable = spec.durable or nil end
  return selection.is_same(spec, version.spec) and selection.is_same(metadata, version.metadata)
end

--- The nodes that have the child, in a stable order. Those on which it is down come first.
---@param hub string
---@param id string
---@return string[]
---@return boolean is_up  there are some, and the child runs or sleeps on each
function updater.holders(hub, id)
  local nodes, is_up = {}, {}
  while true do
    local node, state = core.child_holder(hub, id, #nodes + 1)
    if not node then break end
    table.insert(nodes, node)
    is_up[node] = state == "running" or state == "asleep"
  end
  table.sort(nodes, function(a, b)
    if is_up[a] ~= is_up[b] then return is_up[b] end
    return a < b
  end)
  return nodes, is_up[nodes[1]] or false
end

--- Asks one node, which may be this one. The answering process outlives the asker.
---@param node string
---@param question table
---@param ms number
---@return any, phub.error?
function updater.ask(node, question, ms)
  local answers, errors = ask.some({ node }, question, ms)
  return answers[node], errors[node]
end

--- The most that `run` takes, unless its node is stalled.
---@param job phub.update.job
---@return number
function updater.time_limit(job) return job.ms + math.max(job.ms, UNDO_MS) + 5 * ANSWER_MS end

--- The question `update_step`, on a holder.
---@param job phub.update.job
---@return phub.update.progress?, phub.error?
function updater.step(job)
  local id = job.to.spec.id
  local has_changed = updater.is_listed(job.hub, job.to)
  if not has_changed and core.child_lookup(job.hub, id) then
    if not updater.is_listed(job.hub, job.from) then return nil, core.error("busy", IS_BUSY) end
    local _, err = core.child_update(job.hub, job.to.spec, { metadata = job.to.metadata })
    if err then return nil, err end
  end
  local stage, reason = core.advance_update(job.hub, id)
  if not stage then return nil, reason end
  return { stage = has_changed and stage or "unchanged", reason = reason }
end

local REACHES = {
  changed = { under_way = true, down = true, asleep = true, runs = true, runs_blank = true },
  settled = { down = true, asleep = true, runs = true, runs_blank = true },
  running = { runs = true },
}

--- Takes a step on each holder in turn, up to the first one that is not done.
---@param job phub.update.job
---@return boolean is_done
---@return any reason
---@return phub.error?
local function advance(job)
  local id = job.to.spec.id
  local nodes = updater.holders(job.hub, id)
  nodes[1] = nodes[1] or core.node_self()
  for _, node in ipairs(nodes) do
    local progress, err
    if node == core.node_self() then
      progress, err = updater.step(job)
    else
      progress, err = updater.ask(node, { "update_step", job }, ANSWER_MS)
      if err and updater.IS_TRANSIENT[err.code] then return false end
    end
    if not progress then return false, nil, err end
    local stage = progress.stage
    if stage == "failed" then
      return false, progress.reason, core.error("start_failed", "the new instance keeps refusing the child's state")
    end
    if stage == "runs_blank" and job.goal == "running" then
      return false, nil, core.error("start_failed", "a standby has refused the child's state, which is lost")
    end
    local must_wake = stage == "asleep" and job.goal == "running"
    if must_wake and core.child_await(job.hub, id, MOST_PAUSE_MS) then stage = "runs" end
    if not REACHES[job.goal][stage] then return false, progress.reason end
  end
  return true
end

--- As a start, an update is acknowledged only when a second node and this node's directory have it.
---@param job phub.update.job
---@param deadline number
---@return phub.error?
local function secure(job, deadline)
  local mark, err = core.secure_updates(job.hub)
  while not err do
    local is_secure
    is_secure, err = core.are_updates_secure(job.hub, mark)
    if is_secure or err then break end
    if core.now() >= deadline then return core.error("timeout", "the child's change has not been stored in time") end
    core.sleep(1)
  end
  return err
end

---@param job phub.update.job
---@return phub.error?
local function converge(job)
  local began = core.now()
  local deadline, last_reason = began + job.ms, nil
  local polled_at = began
  while true do
    local is_done, reason
    local err = existence.await(job.hub, job.to.spec.id, deadline)
    if not err then is_done, reason, err = advance(job) end
    if is_done and updater.is_listed(job.hub, job.to) then
      return secure(job, math.max(deadline, core.now() + ANSWER_MS))
    end
    last_reason = reason or last_reason
    -- While this node was stalled, another one may have finished the job, which must not be undone for lack of time.
    local now = core.now()
    deadline = deadline + math.max(now - polled_at - ANSWER_MS - MOST_PAUSE_MS, 0)
    polled_at = now
    if not err and now >= deadline then
      err = core.error("timeout", "the child has not changed and started in time")
      err.waiting = select(4, core.child_lookup(job.hub, job.to.spec.id, WITH_METADATA))
    end
    if err then
      err.reason = err.reason or last_reason
      return err
    end
    core.sleep(math.min(1 + (now - began) // 8, MOST_PAUSE_MS))
  end
end

--- Ends when the child has its old version again, and runs if it did before.
---@param job phub.update.job
---@return phub.error?
local function undo(job)
  local ms = math.max(job.ms, UNDO_MS)
  local goal = job.was_down and "changed" or job.goal
  return converge { hub = job.hub, from = job.to, to = job.from, ms = ms, goal = goal, was_down = job.was_down }
end

---@param job phub.update.job
---@return phub.update_error?
local function perform(job)
  local err = converge(job) --[[@as phub.update_error?]]
  if not err then return nil end
  local may_have_changed = err.code == "timeout" or err.code == "start_failed"
  if may_have_changed and not selection.is_same(job.from, job.to) then
    local failure = undo(job) --[[@as phub.update_error?]]
    if failure and updater.IS_TRANSIENT[failure.code] then return failure end -- the caller asks another node
    err.restored = not failure
  else
    err.restored = updater.is_listed(job.hub, job.from)
  end
  return err
end

---@param job phub.update.job
---@return string
local function key_of(job) return ("%d:%s%s"):format(#job.hub, job.hub, job.to.spec.id) end

--- The question `update_rival`: is this node giving the child another version?
---@param job phub.update.job
---@return boolean
function updater.has_rival(job)
  local other = under_way[key_of(job)]
  return other ~= nil and not selection.is_same(other.to, job.to)
end

--- A child that fails to start goes from node to node, away from the one that is about to undo its update.
--- That one may be leaving the hub, so all connected nodes are asked.
---@param job phub.update.job
---@return boolean
local function has_distant_rival(job)
  local _, is_up = updater.holders(job.hub, job.to.spec.id)
  if is_up then return false end
  for _, has_rival in pairs((ask.some(core.node_list(), { "update_rival", job }, ANSWER_MS))) do
    if has_rival then return true end
  end
  return false
end

--- The question `update_child`. A repetition shares the outcome of the job that is under way.
---@param job phub.update.job
---@return true?, phub.update_error?
function updater.run(job)
  if has_distant_rival(job) or updater.has_rival(job) then return nil, core.error("busy", IS_BUSY) end
  local key = key_of(job)
  local other = under_way[key]
  local own = not other and { to = job.to, outcome = future.async(function() return { perform(job) } end) }
  if own then under_way[key] = own end
  local outcome, err = (other or own).outcome:await()
  if own then under_way[key] = nil end
  err = err or outcome[1]
  return not err or nil, err
end

return updater
