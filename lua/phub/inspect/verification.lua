-- The nodes' side of `phub verify`. The hub does the work: see core/hub/storage/verify.c.
local ask = require "phub.peer.ask"
local core = require "phub.core"
local extension = require "phub.inspect.extension"

local verification = {}

local ANSWER_MS = 5000
local ACCEPT_MS = 3000 -- for the commit of an acceptance
local POLL_MS = 10

---@class phub.verification  of one hub's directory on one node
---@field node string
---@field hub string
---@field run integer  differs after a restart of the hub
---@field running boolean
---@field percent integer
---@field copies integer  read by the current or last pass
---@field findings integer  of damage, since the hub has started
---@field damaged boolean  and not fully repaired yet
---@field missing_copies integer  that other nodes have yet to send
---@field irreparable_copies integer
---@field losses integer  reported since the hub has started
---@field unaccepted_losses integer  more than `lost_children` has, if other children may be affected
---@field lost_children? string[]  nil in 0.5.0
---@field absent_members string[]  that have a storage
---@field age_seconds integer  of the last complete pass
---@field storage_error? string

---@class phub.verification.database  what one node knows of a hub's database
---@field node string
---@field hub string
---@field unaccepted_losses integer

---@class phub.verification.answer  of one node
---@field [integer] phub.verification
---@field databases? phub.verification.database[]

---@class phub.verification.survey
---@field storages phub.verification[]
---@field databases? phub.verification.database[]  that have losses, or were told to accept them. nil in 0.9.0
---@field errors table<string, string>  by node

---@param hub table
---@param has_accepted? boolean
---@return phub.verification.database?
local function database_status(hub, has_accepted)
  local deadline = core.now() + (has_accepted and ACCEPT_MS or 0)
  local losses = core.hub_database_losses(hub)
  while losses and losses > 0 and core.now() < deadline do
    core.sleep(POLL_MS)
    losses = core.hub_database_losses(hub)
  end
  if not losses or (losses == 0 and not has_accepted) then return nil end
  return { node = core.node_self(), hub = hub.hub_id, unaccepted_losses = losses }
end

---@param hub_id? string
---@param begins? boolean
---@param accepts_losses? boolean
---@return phub.verification.answer
function verification.here(hub_id, begins, accepts_losses)
  local storages = {} ---@type phub.verification.answer
  for _, hub in ipairs(core.hubs()) do
    local is_wanted = not hub_id or hub.hub_id == hub_id
    if is_wanted and accepts_losses then
      core.hub_accept_losses(hub)
      extension.accept_losses(hub.hub_id)
    end
    local database = is_wanted and database_status(hub, accepts_losses)
    if database then
      storages.databases = storages.databases or {}
      table.insert(storages.databases, database)
    end
    local status = is_wanted and core.hub_verification(hub)
    if status then
      status.node = core.node_self()
      status.hub = hub.hub_id
      status.storage_error = core.storage_error(hub)
      table.insert(storages, status)
      if begins then core.hub_verify(hub) end
    end
  end
  return storages
end

local function is_before(a, b)
  if a.hub ~= b.hub then return a.hub < b.hub end
  return a.node < b.node
end

--- The directories of all reachable nodes, and the losses of their databases.
---@param hub_id? string
---@param begins? boolean  each node begins a pass after it has noted its answer
---@param accepts_losses? boolean  those reported so far
---@return phub.verification.survey
function verification.all(hub_id, begins, accepts_losses)
  local survey = { storages = {}, databases = {}, errors = {} }
  local answers, errors = ask.all({ "verify_here", hub_id or false, begins or false, accepts_losses }, ANSWER_MS)
  for _, storages in pairs(answers) do
    table.move(storages, 1, #storages, #survey.storages + 1, survey.storages)
    for _, database in ipairs(storages.databases or {}) do table.insert(survey.databases, database) end
  end
  for node, err in pairs(errors) do survey.errors[node] = tostring(err) end
  table.sort(survey.storages, is_before)
  table.sort(survey.databases, is_before)
  return survey
end

return verification
