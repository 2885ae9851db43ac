-- Backup and restore of a hub with directories. The node that the command asks coordinates the members.
local core = require "phub.core"
local sessions = require "phub.backup.node.sessions"

local directories = {}

local BACKUP_PAUSE_MS, RESTORE_PAUSE_MS = 900, 120000
local FLUSH_SHARE = 5 / 6 -- of a pause. The rest is for the answer
local PART_BYTES = 256 << 10
local FOUNDING_MS, ANSWER_MS, POLL_MS = 15000, 5000, 2

---@param is_done fun(): boolean
---@param ms number
---@return boolean
local function await(is_done, ms)
  local deadline = core.now() + ms
  while not is_done() do
    if core.now() >= deadline then return false end
    core.sleep(POLL_MS)
  end
  return true
end

---@param hub string
---@param ms number
---@return true?, phub.error?
local function flush(hub, ms)
  local deadline = core.now() + ms
  core.backup_flush(hub)
  while core.now() < deadline do
    local is_done, err = core.backup_flushed(hub)
    if is_done ~= false then return is_done, err end
    core.sleep(POLL_MS)
  end
  return nil, core.error("timeout", "the disk is too slow")
end

--- A member that does not take part could commit during the pause, so each node checks whom it reaches.
---@param status phub.backup.status
---@param members integer  the sum of the participants' ids
---@return boolean
local function has_participants(status, members) return members == status.members or members == status.needed end

---@param session phub.backup.session
---@param members integer
---@param ms integer
---@return true?, phub.error?
local function pause(session, members, ms)
  local status, err = core.backup_status(session.hub)
  if not status then return nil, err end
  if not status.is_ready or not has_participants(status, members) then
    return nil, core.error("busy", "the members of the hub have changed")
  end
  session.pause, err = core.backup_pause(session.hub, ms)
  return session.pause and true, err
end

---@param hub string
---@return phub.error
local function lacks_members(hub)
  local is_running, awaited = core.hub_past(hub)
  local names = is_running and awaited[1] and table.concat(awaited, ", ") or "see phub status"
  return core.error("busy", ("the members are changing, or absent nodes may have newer data (%s)"):format(names))
end

--- The steps of one member.
---@type table<string, fun(session: phub.backup.session, ...): any, phub.error?>
directories.steps = {}
local steps = directories.steps

--- A node whose disk fails still pauses, because it may own children. Unless the command fetches its failed write,
--- its error is the result of the first read.
function steps.snapshot(session, members, pause_ms, unflushed)
  pause_ms = pause_ms or BACKUP_PAUSE_MS
  local ok, err = pause(session, members, pause_ms)
  if not ok then return nil, err end
  local status = core.backup_status(session.hub)
  local has_evidence = status and status.is_current and has_participants(status, members)
  if not has_evidence then return nil, lacks_members(session.hub) end
  ok, session.failure = flush(session.hub, pause_ms * FLUSH_SHARE)
  if not session.pause then return nil, core.error("timeout", "the backup has stopped waiting for this node") end
  if not ok and not (unflushed and unflushed[core.node_self()]) then return true end
  session.source, err, session.failed_write = core.snapshot_open(session.hub, not ok)
  session.failure = err or session.failure
  session.resource = session.source --[[@as any]]
  return true
end

--- Further reads return the write that the snapshot lacks, if there is one.
function steps.select_failed_write(session)
  local bytes = session.failed_write or ""
  local sent = 0
  local function read()
    local part = bytes:sub(sent + 1, sent + PART_BYTES)
    sent = sent + #part
    return part ~= "" and part
  end
  session.source = { read = read }
  return true
end

function steps.resume(session)
  local number = session.pause
  session.pause = nil
  if number and core.backup_resume(session.hub, number) then return true end
  return nil, core.error("timeout", "the node has not stayed paused until all snapshots were open")
end

function steps.found(session)
  local deadline = core.now() + FOUNDING_MS
  core.backup_want_cluster(session.hub)
  while core.now() < deadline do
    local status, err = core.backup_status(session.hub)
    if not status then return nil, err end
    if status.is_founded then return true end
    core.sleep(10 * POLL_MS)
  end
  return nil, core.error("busy", "the cluster is not founded yet; start all of its nodes")
end

function steps.upload_bodies(session, bytes)
  table.insert(session.bodies, bytes)
  return true
end

--- Moves the uploaded bodies to the disk. Those that no child gets end with the session.
function steps.stage(session, identity)
  local ok, err = steps.found(session)
  if not ok then return nil, err end
  session.resource = { close = function() core.restore_discard(session.hub, identity) end }
  ok, err = core.restore_stage(session.hub, table.concat(session.bodies), identity)
  session.bodies = {}
  if not ok then return nil, err end
  return flush(session.hub, RESTORE_PAUSE_MS)
end

---@param hub string
---@return boolean?
local function is_empty(hub) return (core.backup_status(hub) or {}).is_empty end

function steps.hold(session, members, coordinator)
  local ok, err = pause(session, members, RESTORE_PAUSE_MS)
  if not ok then return nil, err end
  session.coordinator = coordinator
  if is_empty(session.hub) then return true end
  return nil, core.error("storage_in_use", "the hub has children")
end

--- From now on the node runs no child until the restore has finished: see core/hub/durable/membership/loading.c.
function steps.mark(session, loaders)
  local ok, err = core.restore_begin_load(session.hub, loaders)
  if not ok then return nil, err end
  session.has_mark = true
  return flush(session.hub, RESTORE_PAUSE_MS)
end

function steps.confirm(session)
  if await(function() return core.restore_may_load(session.hub) end, ANSWER_MS) then return true end
  return nil, core.error("timeout", "it has not heard from all members")
end

--- Calls that arrive after the marks wait for the restored children, and so do not count against an empty hub.
function steps.load(session, identity, is_first)
  local ok, err = core.restore_hub(session.hub, sessions.take_upload(session), identity, is_first)
  if ok then ok, err = flush(session.hub, RESTORE_PAUSE_MS) end
  if err and not is_empty(session.hub) then return nil, core.error("incomplete", err.message) end
  if not ok then return nil, err end
  session.has_mark = false
  local was_under_way = core.restore_end_load(session.hub, "succeeded")
  if not was_under_way then return nil, core.error("exit", "the hub has restarted") end
  return flush(session.hub, RESTORE_PAUSE_MS)
end

---@param outcome "succeeded"|"cancelled"|"failed"
function steps.finish(session, outcome)
  if session.has_mark then core.restore_end_load(session.hub, outcome) end
  session.has_mark = false
  session.coordinator = nil
  steps.resume(session)
  local function is_ready() return (core.backup_status(session.hub) or {}).is_ready end
  if outcome ~= "failed" then await(is_ready, ANSWER_MS) end
  return true
end

--- Runs a step on these nodes at once.
---@param nodes string[]
---@param ms number
---@param ... any  the session's id, the step and its arguments
---@return true?, phub.error?
local function on_all(nodes, ms, ...)
  return sessions.ask_all(nodes, ms, "step", ...)
end

--- Pauses each member, and opens its snapshot.
---@param id string
---@param plan phub.backup.plan
---@param pause_ms integer
---@param unflushed? table<string, true>
---@return true?, phub.error?
function directories.pause_all(id, plan, pause_ms, unflushed)
  return on_all(plan.nodes, pause_ms, id, "snapshot", plan.members, pause_ms, unflushed)
end

--- Fails unless each member has stayed paused.
---@param id string
---@param plan phub.backup.plan
---@return true?, phub.error?
function directories.resume_all(id, plan) return on_all(plan.nodes, ANSWER_MS, id, "resume") end

--- Opens a snapshot on each member. They are valid only if all members were paused at the same time.
---@param id string
---@param plan phub.backup.plan
---@param pause_ms? integer  the longest pause
---@param unflushed? table<string, true>  the nodes whose failed writes the command fetches
---@return true?, phub.error?
function directories.snapshot(id, plan, pause_ms, unflushed)
  local are_open, err = directories.pause_all(id, plan, pause_ms or BACKUP_PAUSE_MS, unflushed)
  local have_paused, problem = directories.resume_all(id, plan)
  return are_open and have_paused, err or problem
end

---@param err? phub.error  of a step that precedes all loads, or of the first load
---@return phub.error?  `incomplete`: some nodes may have changed
local function classify(err)
  if not err then return nil end
  local is_refusal = err.code == "storage_in_use" or err.code == "malformed"
  if is_refusal then return err end
  return core.error("incomplete", err.message)
end

--- This node comes last, and even after an error. So whichever node dies with the first mark, another has one too.
---@param id string
---@param plan phub.backup.plan
---@return true?, phub.error?
local function mark_all(id, plan)
  local others, own = {}, {}
  for _, node in ipairs(plan.nodes) do table.insert(node == core.node_self() and own or others, node) end
  local _, err = on_all(others, RESTORE_PAUSE_MS, id, "mark", plan.loaders)
  local _, own_err = on_all(own, RESTORE_PAUSE_MS, id, "mark", plan.loaders)
  err = err or own_err
  if not err then _, err = on_all(plan.nodes, 2 * ANSWER_MS, id, "confirm") end
  return not err or nil, classify(err)
end

---@param id string
---@param nodes string[]
---@param identity integer
---@return true?, phub.error?
local function load_all(id, nodes, identity)
  local ok, err = on_all({ nodes[1] }, RESTORE_PAUSE_MS, id, "load", identity, true)
  if not ok then return nil, classify(err) end
  ok, err = on_all({ table.unpack(nodes, 2) }, RESTORE_PAUSE_MS, id, "load", identity, false)
  return ok, err and core.error("incomplete", err.message)
end

---@param id string
---@param nodes string[]
---@param identity integer
---@return true?, phub.error?
function directories.stage(id, nodes, identity) return on_all(nodes, RESTORE_PAUSE_MS, id, "stage", identity) end

--- Loads the entries that each member has been sent. No child runs before all members have stored them.
---@param id string
---@param plan phub.backup.plan
---@param identity integer
---@return true?, phub.error?
function directories.restore(id, plan, identity)
  local _ <close> = sessions.coordinate(id)
  local nodes = plan.nodes
  local ok, err = on_all(nodes, FOUNDING_MS + ANSWER_MS, id, "found")
  if not ok then return nil, err end
  ok, err = on_all(nodes, ANSWER_MS, id, "hold", plan.members, core.node_self())
  if ok then ok, err = mark_all(id, plan) end
  if ok then ok, err = load_all(id, nodes, identity) end
  local outcome = "succeeded"
  if err then outcome = err.code == "incomplete" and "failed" or "cancelled" end
  on_all(nodes, 2 * ANSWER_MS, id, "finish", outcome)
  return ok, err
end

return directories
