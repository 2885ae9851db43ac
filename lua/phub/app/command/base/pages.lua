-- Runs the plan of a query on a node, for `phub find` and `phub state migrate`.
local find_pages = require "phub.app.find.pages"
local value_text = require "phub.internal.value_text"

local pages = {}

local ANSWER_MS = 5000 -- for the node's answer, after its own timeout

---@param node phub.command.link
---@param ms number  for each page
---@return phub.find.fetch
local function fetcher(node, ms)
  return function(plan) return node:ask({ plan.is_count and "count" or "find", plan, ms }, ms + ANSWER_MS) end
end

--- Passes up to `most` rows to `each`, a page at a time.
---@param node phub.command.link
---@param plan phub.find.plan  its limit and cursor are overwritten
---@param most number
---@param ms number  for each page
---@param each fun(rows: phub.find.row[])
---@return true?, phub.error?
function pages.read(node, plan, most, ms, each) return find_pages.read(fetcher(node, ms), plan, most, each) end

---@param node phub.command.link
---@param plan phub.find.plan
---@param ms number
---@return integer?, phub.error?
function pages.count(node, plan, ms) return find_pages.count(fetcher(node, ms), plan) end

--- The values in a row of a plan with `has_texts`. A node of 0.10.0 sends only the fields.
---@param row phub.find.row
---@return table<string, phub.value_text.short>
function pages.texts(row)
  if row.texts then return row.texts end
  local texts = {}
  for name, field in pairs(row.fields) do texts[name] = { text = value_text.whole(field) } end
  return texts
end

return pages
