local core = require "phub.core"
local future = require "phub.future"

--- Calls the functions at once, so that their waits for a silent node do not add up. Raises if one raises.
---@param functions table<any, fun(): any, phub.error?>
---@return table results  by the same keys
---@return table<any, phub.error> errors
return function(functions)
  local outcomes, results, errors = {}, {}, {}
  for key, fn in pairs(functions) do
    local outcome = future.new()
    outcomes[key] = outcome
    assert(core.spawn(function() outcome:resolve { pcall(fn) } end))
  end
  for key, outcome in pairs(outcomes) do
    local ok, result, err = table.unpack(outcome:await(math.huge), 1, 3)
    if not ok then error(result, 0) end
    results[key] = result
    errors[key] = err
  end
  return results, errors
end
