-- Reads all pages of a plan.
local core = require "phub.core"
local node_options = require "phub.internal.node_options"
local order = require "phub.app.find.order"
local query = require "phub.app.find.query"

local pages = { TOO_LARGE = "the rows exceed max_message: select fewer fields, or read pages with a lower limit" }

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
      plan.after, most = order.position(plan, last), most - #rows
    elseif err and err.code == "too_large" and plan.limit > 1 then
      size = plan.limit // 2
    else
      return nil, err
    end
  end
  return true
end

--- All rows of the plan from its cursor on. An actor can pass the boundary between two pages that are sorted by a field,
--- so more rows than one page has are read by name, and sorted here.
---@param fetch phub.find.fetch
---@param plan phub.find.plan  its limit is overwritten
---@return phub.find.row[]?
---@return phub.error?  `too_large` beyond max_message
function pages.whole(fetch, plan)
  plan.limit = query.MOST_ROWS + 1
  local first, problem = fetch(plan)
  if first and not first[plan.limit] then return first end
  if problem and problem.code ~= "too_large" then return nil, problem end
  local all, room = {}, node_options.in_force.max_message
  local function fetch_if_room(part)
    if room < 0 then return {} end
    return fetch(part)
  end
  local ok, err = pages.read(fetch_if_room, query.by_name(plan), math.huge, function(rows)
    for _, row in ipairs(rows) do
      if order.follows_cursor(plan, row) then
        local packed = core.state_pack(row)
        room = room - (packed and #packed or math.huge)
        table.insert(all, row)
      end
    end
  end)
  if not ok then return nil, err end
  if room < 0 then return nil, core.error("too_large", pages.TOO_LARGE) end
  if plan.order then order.sort(plan, all) end
  return all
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
