-- On a node: operations whose cost should not depend on the number of children.
local phub = require "phub"
local child = require "spec.bench.child"
local measure = require "spec.bench.measure"

local growth = {}

local function call(hub, id) return phub.call(hub, id, 1) end

local function rate(seconds, ids, operation)
  collectgarbage()
  return measure.rate(seconds, #ids, function()
    for i = 1, #ids do assert(operation("h", ids[i])) end
  end, measure.cpu)
end

--- Per second of CPU time, with the children 1 to n running: lookups and local calls in random order, and listed children.
---@param n integer
---@param seconds number
---@return number get_pid, number call, number process_list
function growth.rates(n, seconds)
  local ids, here, self = child.shuffled_ids(n), {}, phub.node.self()
  for _, id in ipairs(ids) do
    if phub.get_pid("h", id).node == self then here[#here + 1] = id end
  end
  local lookups, calls = rate(seconds, ids, phub.get_pid), rate(seconds, here, call)
  return lookups, calls, measure.rate(seconds, n, function() phub.process_list "h" end, measure.cpu)
end

return growth
