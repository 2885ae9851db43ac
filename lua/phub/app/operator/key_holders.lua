-- Names the children whose idempotency keys fill this node's memory.
local census = require "phub.inspect.census"
local core = require "phub.app.core"

local key_holders = {}

local NAMED = 3
local MIB = 1024 * 1024

---@class phub.inspect.key_holder
---@field id string
---@field keys integer

---@param a phub.inspect.key_holder
---@param b phub.inspect.key_holder
---@return boolean
local function precedes(a, b)
  if a.keys ~= b.keys then return a.keys > b.keys end
  return a.id < b.id
end

---@param hub phub.hub
---@return phub.inspect.key_holder[]  those with the most keys
---@return integer  the number of all holders
local function largest(hub)
  local list, count = {}, 0
  census.in_pages(function(part)
    local page, next_part = core.key_holders(hub, part)
    for id, keys in next, page do
      local holder = { id = id, keys = keys }
      count = count + 1
      if #list < NAMED or precedes(holder, list[NAMED]) then
        list[math.min(#list + 1, NAMED)] = holder
        table.sort(list, precedes)
      end
    end
    return next_part
  end)
  return list, count
end

--- The text of a problem. Takes time in proportion to the hub's children.
---@param hub phub.hub
---@return string?  nil if no child of this hub has keys here
function key_holders.describe(hub)
  local holders, count = largest(hub)
  if count == 0 then return nil end
  local names = {}
  for i, holder in ipairs(holders) do names[i] = ("%s has %d"):format(holder.id, holder.keys) end
  if count > NAMED then table.insert(names, ("and the rest belongs to %d more"):format(count - NAMED)) end
  local bytes, keys = core.key_memory()
  return ("%d idempotency keys take %.1f MiB: %s"):format(keys, bytes / MIB, table.concat(names, ", "))
end

return key_holders
