-- The lines of a storage's record of types (actor/base/added_fields.lua) by which `phub ready` recognises a rename.
--
-- "NEW >OLD": NEW first started in code that lacked OLD, which had started before.
-- "NEW =OLD": that is meant, because the node has been ready since, or because later code has declared both.
local core = require "phub.core"

local replaced_types = {}

---@param new string
---@param old string
---@return string
function replaced_types.line(new, old) return new .. " >" .. old end

---@param new string
---@param old string
---@return string
function replaced_types.accepted_line(new, old) return new .. " =" .. old end

--- Lists the replacements by these types that are not accepted.
---@param lines table<string, true>
---@param declared table<string, true>
---@return { new: string, old: string }[]
function replaced_types.pending(lines, declared)
  local list = {}
  for line in core.unordered_next, lines do
    local new, old = line:match "^(%S+) >(%S+)$"
    local is_pending = declared[new] and not lines[replaced_types.accepted_line(new, old)]
    if is_pending then table.insert(list, { new = new, old = old }) end
  end
  return list
end

--- The lines that the start of code with these types adds.
---@param lines table<string, true>  before that start
---@param declared table<string, true>
---@return string[]
function replaced_types.lines_of_start(lines, declared)
  local added, recorded = {}, {}
  for line in core.unordered_next, lines do recorded[line:match "^%S*"] = true end
  for old in core.unordered_next, recorded do
    for new in core.unordered_next, declared do
      if not declared[old] and not recorded[new] then table.insert(added, replaced_types.line(new, old)) end
    end
  end
  for _, pair in ipairs(replaced_types.pending(lines, declared)) do
    if declared[pair.old] then table.insert(added, replaced_types.accepted_line(pair.new, pair.old)) end
  end
  return added
end

return replaced_types
