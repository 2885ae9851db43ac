-- Fills a page by name from consecutive ranges of names, so that its cost depends on the actors between its cursor and
-- its end, and not on those beyond. Each range is a find of its own, and each actor is in one range.
local query = require "phub.app.find.query"

local ranges = {}

local GROWTH = 4 -- from the actors of one range to those of the next
local MOST_ACTORS = 1 << 15 -- of a range, whose end is found in one step

--- The name of about the count-th actor after the cursor, or nil if the plan ends before. A poor guess only costs time.
---@alias phub.find.name_ahead fun(plan: phub.find.plan, count: integer): string?, phub.error?

---@param plan phub.find.plan  without an order
---@param name_ahead phub.find.name_ahead
---@param fetch phub.find.fetch  gets plans with `last`
---@return phub.find.row[]?, phub.error?
function ranges.read(plan, name_ahead, fetch)
  local rows = {}
  local rest = query.derive(plan, {})
  local count = plan.limit + plan.limit // 8 + 4 -- some ids have no state
  while true do
    local last, problem = name_ahead(rest, count)
    if problem then return nil, problem end
    local found, err = fetch(query.derive(rest, { last = last }))
    if not found then return nil, err end
    table.move(found, 1, #found, #rows + 1, rows)
    if not last or #rows >= plan.limit then return rows end
    rest.after = { name = last }
    rest.limit = plan.limit - #rows
    count = math.min(count * GROWTH, MOST_ACTORS)
  end
end

return ranges
