-- Opens the snapshots of several hubs at one instant. doc/dev/backup_design.md says why they are consistent.
local ask = require "phub.peer.ask"
local core = require "phub.core"
local directories = require "phub.backup.node.directories"
local future = require "phub.future"

local instant = {}

local CONNECT_MS = 20000

---@class phub.backup.part  one hub of a joint backup
---@field id string  of its session
---@field plan phub.backup.plan

---@param part phub.backup.part
---@param err phub.error
---@return phub.error
local function error_of(part, err) return core.error(err.code, ("hub %s: %s"):format(part.plan.hub, err.message)) end

--- Runs a step on the node that reads the hub's database.
---@param part phub.backup.part
---@param ms number
---@return any, phub.error?
local function ask_reader(part, ms, ...)
  local answers, failed = ask.some(part.plan.nodes, { "backup", "step", part.id, ... }, ms)
  local node = part.plan.nodes[1]
  local err = failed[node]
  if err then return nil, error_of(part, core.error(err.code, ("%s: %s"):format(node, err.message))) end
  return answers[node]
end

--- Calls `fn` for all hubs at once, and waits for each of them.
---@param parts phub.backup.part[]
---@param fn fun(part: phub.backup.part): any, phub.error?
---@return phub.error?  the first
local function at_once(parts, fn)
  local outcomes = {}
  for i, part in ipairs(parts) do outcomes[i] = future.async(fn, part) end
  local first
  for i, part in ipairs(parts) do
    local _, err = outcomes[i]:await()
    if err and not first then first = error_of(part, err) end
  end
  return first
end

--- Connecting precedes the pause, which then waits for only one statement.
---@param parts phub.backup.part[]
---@return phub.error?
local function connect(parts)
  local first ---@type phub.backup.database_hub?
  for _, part in ipairs(parts) do
    local number, err = ask_reader(part, CONNECT_MS, "connect", first)
    if not number then return err end
    first = first or { hub = part.plan.hub, number = number }
  end
  return nil
end

---@param parts phub.backup.part[]
---@param pause_ms integer
---@return true?, phub.error?
function instant.open_snapshots(parts, pause_ms)
  local in_directories, in_database = {}, {}
  for _, part in ipairs(parts) do table.insert(part.plan.has_database and in_database or in_directories, part) end
  local err = connect(in_database)
  if err then return nil, err end

  err = at_once(in_directories, function(part)
    return directories.pause_all(part.id, part.plan, pause_ms, part.plan.unflushed)
  end)
  -- The database comes last, since a directory's snapshot may hold uncommitted writes whose causes are in the database.
  -- It comes inside the pause, or it might hold effects of commits that the directories' snapshots lack.
  local snapshot
  if in_database[1] and not err then snapshot, err = ask_reader(in_database[1], pause_ms, "export_snapshot") end
  local problem = at_once(in_directories, function(part) return directories.resume_all(part.id, part.plan) end)
  if err or problem then return nil, err or problem end

  for i = 2, #in_database do
    local ok, failure = ask_reader(in_database[i], CONNECT_MS, "import_snapshot", snapshot)
    if not ok then return nil, failure end
  end
  return true
end

return instant
