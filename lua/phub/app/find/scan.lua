-- One node's answer to a find in a hub without a database. doc/dev/find.md has the protocol.
local core = require "phub.app.core"
local query = require "phub.app.find.query"
local task = require "phub.app.find.task"

local scan = { GROUPS = 256 }

local READS = 64 -- ordinary reads that are under way at once
local READ_MS = 1000

---@class phub.find.sums  by group
---@field known integer[]  of the children that the node knows of
---@field read integer[]  of the children that the node has read

---@class phub.find.answer
---@field rows phub.find.row[]  the node's first ones
---@field counts? integer[]  for a count: the matches, by group
---@field ruined? table<string, phub.error>  by name. They count as read: see `lists_ruined` of the plan
---@field ids phub.find.sums
---@field epochs phub.find.sums
---@field is_ranged? true  as in the plan. Nodes of 0.10.0 read it
---@field oldest integer  the lowest version that the node has read
---@field roster integer
---@field roster_size integer
---@field is_voter boolean

--- Groups by number. "read" demands an ordinary read of each actor.
---@alias phub.find.groups table<integer, "scan"|"read">

---@param plan phub.find.plan
---@param name string
---@return integer
function scan.group_of(plan, name) return core.find_group(plan.type .. ":" .. name) end

--- The ids to scan: those after the first result, up to the second.
---@param plan phub.find.plan
---@return string, string
local function ids_of(plan)
  local prefix = plan.type .. ":"
  local after = plan.is_ranged and plan.after and plan.after.name or ""
  return prefix .. after, plan.is_ranged and plan.last and prefix .. plan.last or plan.type .. ";"
end

--- The name of about the count-th actor after the plan's cursor, by this node's registry.
---@param hub_id string
---@param plan phub.find.plan  with `is_ranged`
---@param count integer
---@return string?  nil if the plan's range ends before
---@return phub.error?
function scan.name_ahead(hub_id, plan, count)
  local after, last = ids_of(plan)
  while true do
    local id, err = core.find_ahead(hub_id, plan.type, after, last, count)
    if not id or id == last then return nil, err end
    if id ~= true then return id:sub(#plan.type + 2) end
    core.yield()
  end
end

--- Reads actors as `phub state get` does. One that cannot be read is missing from the sums.
---@param hub_id string
---@param plan phub.find.plan
---@param selection any
---@param deferred [string, integer, integer][]  name and hashes
---@param answer phub.find.answer
---@param deadline number
---@return phub.error?  of a ruined actor that the find needs
local function read_deferred(hub_id, plan, selection, deferred, answer, deadline)
  for first = 1, #deferred, READS do
    local reads, last, ms = {}, math.min(first + READS - 1, #deferred), math.min(READ_MS, task.left(deadline))
    local due = core.now() + ms
    for i = first, last do
      reads[i] = task.spawn(core.state_read, hub_id, plan.type .. ":" .. deferred[i][1], ms, "bare")
    end
    for i = first, last do
      local name, id_hash, epoch_hash = table.unpack(deferred[i])
      local packed, err = reads[i]:await(task.left(due))
      local is_ruined = not packed and err.code == "ruined"
      if is_ruined and not answer.ruined then return err end
      if is_ruined then answer.ruined[name] = err end
      if packed or is_ruined or err.code == "not_found" then
        local group, ids, epochs = scan.group_of(plan, name), answer.ids.read, answer.epochs.read
        local counts, before = answer.counts, selection:total()
        if packed then selection:offer(name, packed) end
        if counts then counts[group] = counts[group] + selection:total() - before end
        ids[group], epochs[group] = ids[group] + id_hash, epochs[group] + epoch_hash
      end
    end
    if task.left(due) == 0 then return end
  end
end

---@param hub_id string
---@param plan phub.find.plan
---@param groups phub.find.groups
---@param ms number
---@return phub.find.answer?, phub.error?
function scan.here(hub_id, plan, groups, ms)
  local selection <close> = query.selection(plan)
  local answer, deferred, deadline = { is_ranged = plan.is_ranged }, {}, core.now() + ms
  answer.ruined = plan.lists_ruined and {} or nil
  answer.roster, answer.roster_size, answer.is_voter = core.find_roster(hub_id)
  selection:begin_scan(groups)
  local after, last = ids_of(plan)
  while true do
    local work, reached = selection:scan(hub_id, plan.type, after, last, deferred)
    if not work then return nil, reached end
    if not reached then break end
    if task.left(deadline) == 0 then return nil, core.error("timeout", "the scan has not ended in time") end
    after = reached
    core.yield()
  end
  local known_ids, known_epochs, read_ids, read_epochs, counts = selection:sums()
  answer.ids = { known = known_ids, read = read_ids }
  answer.epochs = { known = known_epochs, read = read_epochs }
  answer.counts = plan.is_count and counts
  if core.find_roster(hub_id) ~= answer.roster then return nil, core.error("busy", "the roster has changed") end
  local err = read_deferred(hub_id, plan, selection, deferred, answer, deadline)
  if err then return nil, err end
  answer.rows, answer.oldest = query.rows(plan, selection), selection:oldest()
  return answer
end

return scan
