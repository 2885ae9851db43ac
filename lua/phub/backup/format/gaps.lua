-- What a backup lacks because its cluster has lost it. A file with any gap is incomplete, and never replaces another.
local core = require "phub.core"
local notices = require "phub.backup.notices"

local gaps = {}

local SURVEY_MS = 20000
local MOST_NAMED = { ruined = 400, lost = 400, keys = 100 } -- so that the longest ids fit into one block of the file

local TEXTS = {
  ruined = {
    named = "%s is missing, because all of its reachable copies are damaged",
    unnamed = "more children are missing, because all of their reachable copies are damaged",
  },
  stale = {
    named = "%s is ruined, and has the state of the last point that could read it",
    unnamed = "more children are ruined, and have the states of the last points that could read them",
  },
  lost = {
    named = "%s may have lost acknowledged writes",
    unnamed = "any child may have lost acknowledged writes",
  },
  keys = {
    named = "%s has idempotency keys whose replies are damaged. Its state is intact, and those keys will expire",
    unnamed = "more children have idempotency keys whose replies are damaged",
  },
}

---@class phub.backup.gap
---@field kind "ruined"|"stale"|"lost"|"keys"
---@field id? string  nil: children that no other gap names

---@param list phub.backup.gap[]
---@param kind "ruined"|"lost"|"keys"
---@param ids string[]
---@param has_more? boolean
local function add(list, kind, ids, has_more)
  table.sort(ids)
  for i = 1, math.min(#ids, MOST_NAMED[kind]) do table.insert(list, { kind = kind, id = ids[i] }) end
  if has_more or #ids > MOST_NAMED[kind] then table.insert(list, { kind = kind }) end
end

---@param list phub.backup.gap[]
---@param storages phub.verification[]
local function add_losses(list, storages)
  local ids, is_listed, has_more = {}, {}, false
  for _, storage in ipairs(storages) do
    local named = storage.lost_children or {}
    if storage.unaccepted_losses > #named then has_more = true end
    for _, id in ipairs(named) do
      if not is_listed[id] then table.insert(ids, id) end
      is_listed[id] = true
    end
  end
  add(list, "lost", ids, has_more)
end

--- Asks all reachable nodes for their losses, and completes the summary of a backup of directories.
---@param link phub.command.link
---@param hub string
---@param summary phub.backup.summary
---@param ruined string[]  the children that the export has left out
---@return phub.backup.summary?, phub.error?
function gaps.find(link, hub, summary, ruined)
  local survey, err = link:ask({ "verify", hub }, SURVEY_MS)
  if not survey then return nil, err end
  if not survey.storages[1] then return nil, core.error("busy", "no node can tell whether states were lost") end
  local list, confirmed = {}, 0
  add(list, "ruined", ruined)
  add_losses(list, survey.storages)
  for _, storage in ipairs(survey.storages) do confirmed = confirmed + storage.irreparable_copies end
  summary.gaps = list[1] and list
  summary.ruined = ruined
  summary.may_be_repaired = confirmed < #ruined
  return summary
end

--- The same for a backup of a database.
---@param link phub.command.link
---@param hub string
---@param summary phub.backup.summary
---@return phub.backup.summary?, phub.error?
function gaps.find_in_database(link, hub, summary)
  local survey, err = link:ask({ "verify", hub }, SURVEY_MS)
  if not survey then return nil, err end
  if survey.databases and survey.databases[1] then summary.gaps = { { kind = "lost" } } end
  return summary
end

--- Adds the children whose sealed keys are damaged in the file.
---@param summary phub.backup.summary
---@param damaged table<string, true>
function gaps.add_damaged(summary, damaged)
  local list, ids = summary.gaps or {}, {}
  for id in pairs(damaged) do table.insert(ids, id) end
  add(list, "keys", ids)
  summary.gaps = list[1] and list
end

--- Names the gaps on standard error, if there are any.
---@param path string
---@param list? phub.backup.gap[]
---@param hub? string  if the file has several
function gaps.warn(path, list, hub)
  if not list then return end
  notices.warn(hub and ("hub %s in %s is incomplete:"):format(hub, path) or path .. " is incomplete:")
  for _, gap in ipairs(list) do
    local texts = TEXTS[gap.kind] or TEXTS.lost
    notices.warn("  " .. (gap.id and texts.named:format(gap.id) or texts.unnamed))
  end
end

return gaps
