-- The node's side of `phub backup` and `phub restore`: the question "backup". doc/dev/backup_design.md has the design.
local ask = require "phub.peer.ask"
local core = require "phub.core"
local directories = require "phub.inspect.backup.directories"
local last = require "phub.inspect.backup.last"
local postgres = require "phub.inspect.backup.postgres"
local sessions = require "phub.inspect.backup.sessions"

local SURVEY_MS, ANSWER_MS, STEP_MS = 2000, 10000, 610000
local PIECE_BYTES = 1 << 20

---@class phub.backup.status  of a hub on one node. The fields after the first four need a directory
---@field max_message integer
---@field has_database boolean
---@field has_directory boolean
---@field takes_reports? boolean  nil in 0.4.0
---@field is_ready boolean
---@field is_current? boolean
---@field is_founded boolean
---@field is_empty boolean
---@field id integer  of this member
---@field members integer  the sum of the ids of all members that it reaches

---@class phub.backup.plan
---@field hub string
---@field nodes string[]  that take part: the members, or one node that has the database
---@field has_database boolean
---@field is_empty boolean  known only with directories
---@field members integer  the sum of their ids
---@field piece_bytes integer
---@field listeners? string[]  the nodes of the hub that take reports; nil in 0.4.0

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
    local status = core.backup_status(hub)
    if status then status.takes_reports = true end
    all[hub.hub_id] = status
  end
  return all
end

function questions.open(_, id, hub, piece_bytes)
  sessions.open(id, hub, piece_bytes)
  return true
end

function questions.close(_, id)
  sessions.close(id)
  return true
end

function questions.step(_, id, name, ...) return sessions.use(id, steps[name], ...) end

--- Sends the next part in pieces. False: there is none.
function questions.read(say, id)
  return sessions.use(id, function(session)
    if not session.source then return nil, assert(session.failure) end
    local part, err = session.source:read()
    if not part then return part, err end
    for at = 1, #part, session.piece_bytes do say { part:sub(at, at + session.piece_bytes - 1) } end
    return true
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

--- The report that a backup has its final name.
---@param hub string
---@param time integer  of the backup's instant
---@param source string  a node from which the backup was read
function questions.finished(_, hub, time, source) return last.record(hub, time, source == core.node_self()) end

-- ---- on the node that the command asks -----------------------------------------------------------

---@param answers table<string, table<string, phub.backup.status>>
---@param wanted? string
---@return string?, phub.error?
local function choose_hub(answers, wanted)
  local is_stored, ids = {}, {}
  for _, hubs in pairs(answers) do
    for id, status in pairs(hubs) do is_stored[id] = is_stored[id] or status.has_database or status.has_directory end
  end
  for id, has_storage in pairs(is_stored) do
    if has_storage and id == (wanted or id) then ids[#ids + 1] = id end
  end
  if #ids == 1 then return ids[1] end
  table.sort(ids)
  if ids[1] then return nil, core.error("invalid_argument", "choose a hub with --hub: " .. table.concat(ids, ", ")) end
  local which = wanted and "the hub " .. wanted or "a hub"
  return nil, core.error("not_found", ("no node runs %s with a storage"):format(which))
end

---@param plan phub.backup.plan
---@param statuses table<string, phub.backup.status>
---@param outsiders string[]  the nodes that do not answer, or run the hub without a storage
---@return phub.error?
local function check_members(plan, statuses, outsiders)
  for _, node in ipairs(plan.nodes) do
    if not statuses[node].is_ready then
      return core.error("busy", ("hub %s is not ready on %s; see phub status"):format(plan.hub, node))
    elseif statuses[node].members ~= plan.members then
      local suspects = outsiders[1] and ": " .. table.concat(outsiders, ", ") or ""
      return core.error("busy", ("%s: a member of hub %s does not answer, or has no storage%s"):format(node, plan.hub,
        suspects))
    end
  end
end

--- Finds the nodes that take part.
---@param wanted? string  the hub's id
---@return phub.backup.plan?, phub.error?
function questions.plan(_, wanted)
  local answers, silent = ask.all({ "backup", "hubs" }, SURVEY_MS)
  local hub, err = choose_hub(answers, wanted)
  if not hub then return nil, err end
  local plan = { hub = hub, nodes = {}, has_database = false, is_empty = true, members = 0, piece_bytes = PIECE_BYTES }
  plan.listeners = {}
  local statuses, outsiders = {}, {}
  for node in pairs(silent) do table.insert(outsiders, node) end
  for node, hubs in pairs(answers) do
    local status = hubs[hub] or {}
    if status.takes_reports then table.insert(plan.listeners, node) end
    plan.piece_bytes = math.min(plan.piece_bytes, (status.max_message or math.maxinteger) // 2)
    if status.has_database and (not plan.has_database or node == core.node_self()) then
      plan.has_database, plan.nodes = true, { node }
    elseif status.has_directory and not plan.has_database then
      statuses[node], plan.members, plan.is_empty = status, plan.members + status.id, plan.is_empty and status.is_empty
      table.insert(plan.nodes, node)
    elseif hubs[hub] then
      table.insert(outsiders, node)
    end
  end
  table.sort(plan.nodes)
  err = not plan.has_database and check_members(plan, statuses, outsiders) or nil
  return not err and plan or nil, err
end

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

function questions.snapshot(_, id, plan) return directories.snapshot(id, plan) end

function questions.restore(_, id, plan, identity) return directories.restore(id, plan, identity) end

---@type phub.peer.handler
return function(say, name, ...) return questions[name](say, ...) end
