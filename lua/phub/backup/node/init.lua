-- The node's side of `phub backup` and `phub restore`: the question "backup". doc/dev/backup_design.md has the design.
local ask = require "phub.peer.ask"
local core = require "phub.core"
local damaged_keys = require "phub.internal.damaged_keys"
local directories = require "phub.backup.node.directories"
local instant = require "phub.backup.node.instant"
local make_plan = require "phub.backup.node.plan"
local postgres = require "phub.backup.node.postgres"
local readiness = require "phub.hub.readiness"
local release = require "phub.internal.release"
local sessions = require "phub.backup.node.sessions"
local stamps = require "phub.backup.node.stamps"

local ANSWER_MS, STEP_MS = 10000, 610000

-- ---- on each node --------------------------------------------------------------------------------

local steps = {}
for _, more in ipairs { directories.steps, postgres.steps } do
  for name, step in pairs(more) do steps[name] = step end
end

---@param session phub.backup.session
---@param bytes string
function steps.upload(session, bytes)
  table.insert(session.uploaded, bytes)
  return true
end

local questions = {}

---@return table<string, phub.backup.status>  by hub
function questions.hubs()
  local all = {}
  for _, hub in ipairs(core.hubs()) do
    core.backup_seal_stalled(hub)
    local status = core.backup_status(hub)
    if status then
      status.writes_several = true
      status.marks_restores = true
      status.shares_snapshots = true
      status.may_have_requires = release.refuses_before(hub.hub_id, release.V0_11)
      status.are_hubs_changing = readiness.are_hubs_changing()
      status.absent = core.hub_absent_members(hub)
      status.restore_wait = core.restore_wait(hub)
      status.time = core.wall()
    end
    all[hub.hub_id] = status
  end
  return all
end

function questions.open(_, id, hub, piece_bytes)
  sessions.open(id, hub, piece_bytes)
  return true
end

function questions.close(_, id)
  sessions.release(id)
  return true
end

function questions.step(_, id, name, ...) return sessions.use(id, steps[name], ...) end

--- Sends the next parts in pieces, as many as are likely to fit the wanted size. False: there are none.
---@param wanted? integer  bytes; by default one part
function questions.read(say, id, wanted)
  return sessions.use(id, function(session)
    if not session.source then return nil, assert(session.failure) end
    local sent = 0
    while true do
      local part, err = session.source:read()
      if err then return nil, err end
      if not part then return sent > 0 end
      for at = 1, #part, session.piece_bytes do say { part:sub(at, at + session.piece_bytes - 1) } end
      sent = sent + #part
      if sent + #part > (wanted or 0) then return true end
      core.sleep(0)
    end
  end)
end

--- The report that this node's snapshot was damaged or unreadable.
---@param hub string
---@param message string
function questions.damaged(_, hub, message)
  core.log("error", ("hub %s: a backup has found its storage damaged or failing: %s"):format(hub, message))
  local status = core.hub_verification(hub)
  if status and not (status.damaged and status.running) then core.hub_verify(hub) end
  return true
end

--- The report that a backup of the database has found damaged segments.
---@param hub string
---@param gaps phub.backup.gap[]
function questions.damaged_keys(_, hub, gaps)
  for _, gap in ipairs(gaps) do
    if gap.kind == "keys" and gap.id then damaged_keys.add(hub, gap.id) end
  end
  return true
end

--- The report that a backup has its final name.
---@param hub string
---@param time integer  of the backup's instant
---@param source string  a node from which the backup was read
function questions.finished(_, hub, time, source)
  damaged_keys.clear(hub, time)
  return stamps.last_backup:write(hub, time, source == core.node_self())
end

-- ---- on the node that the command asks -----------------------------------------------------------

function questions.plan(_, hub, is_backup, takes_all) return make_plan(hub or nil, is_backup, takes_all) end

--- Puts a question to all nodes of the plan.
---@param nodes string[]
function questions.all(_, nodes, ...) return sessions.ask_all(nodes, ANSWER_MS, ...) end

--- Passes a question on to one node, and its answer back.
---@param say phub.peer.say
---@param node string
function questions.at(say, node, ...)
  if node == core.node_self() then return ask.answer({ "backup", ... }, say) end
  return ask.node(node, { "backup", ... }, STEP_MS, say)
end

function questions.snapshot(_, ...) return directories.snapshot(...) end

function questions.snapshots(_, parts, pause_ms) return instant.open_snapshots(parts, pause_ms) end

function questions.stage(_, ...) return directories.stage(...) end

function questions.restore(_, id, plan, identity) return directories.restore(id, plan, identity) end

---@type phub.peer.handler
return function(say, name, ...) return questions[name](say, ...) end
