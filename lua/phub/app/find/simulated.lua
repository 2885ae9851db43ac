-- Finds in the simulated database of phub.testing, which has no SQL: loads the rows of the type, and filters them here.
local core = require "phub.core"
local query = require "phub.app.find.query"
local rows = require "phub.hub.rows"
local task = require "phub.app.find.task"

local simulated = {}

---@param hub_id string
---@param plan phub.find.plan
---@param deadline number
---@return phub.find.result?, phub.error?
function simulated.find(hub_id, plan, deadline)
  local selection <close> = query.selection(plan)
  local prefix = plan.type .. ":"
  local after = prefix ---@type string?
  while after do
    local page, err = rows.ids(hub_id, after, task.left(deadline))
    if not page then return nil, err end
    local ids = {}
    for _, id in ipairs(page.ids) do ids[#ids + 1] = id:sub(1, #prefix) == prefix and id or nil end
    local entries, specs = rows.states(hub_id, ids, task.left(deadline))
    for i, entry in ipairs(entries) do
      if entry.err and entry.err.code ~= "no_child" and entry.err.code ~= "not_found" then return nil, entry.err end
      local start = entry.packed and core.from_bytes(specs[i]).start
      if start and start[1] == "phub.actor.types" and start[2] == plan.type then
        selection:offer(entry.id:sub(#prefix + 1), entry.packed)
      end
    end
    after = #ids == #page.ids and page.next or nil
  end
  if selection:oldest() < (plan.min_version or 0) then return query.refuse_older(plan) end
  return plan.is_count and selection:total() or query.rows(plan, selection)
end

return simulated
