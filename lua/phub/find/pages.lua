-- Reads all pages of a plan.
local query = require "phub.find.query"

local pages = {}

---@alias phub.find.fetch fun(plan: phub.find.plan): phub.find.result?, phub.error?

--- Passes up to `most` rows to `each`, a page at a time. Pages shrink if they exceed the nodes' `max_message`.
---@param fetch phub.find.fetch
---@param plan phub.find.plan  its limit and cursor are overwritten
---@param most number
---@param each fun(rows: phub.find.row[])
---@return true?, phub.error?
function pages.read(fetch, plan, most, each)
  local size = query.MOST_ROWS
  while most > 0 do
    plan.limit = math.floor(math.min(size, most))
    local rows, err = fetch(plan)
    if rows then
      each(rows)
      local last = rows[plan.limit]
      if not last then break end
      plan.after, most = { name = last.name, value = last.fields[plan.order] }, most - #rows
    elseif err and err.code == "too_large" and plan.limit > 1 then
      size = plan.limit // 2
    else
      return nil, err
    end
  end
  return true
end

--- The number of rows on all pages of the plan.
---@param fetch phub.find.fetch
---@param plan phub.find.plan
---@return integer?, phub.error?
function pages.count(fetch, plan)
  local total, err = fetch(query.counting(plan))
  if err then return nil, err end
  return total
end

return pages
