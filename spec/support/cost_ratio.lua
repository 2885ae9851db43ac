-- Compares the CPU time of a job at two sizes, on a machine whose speed varies twofold from second to second.
-- The sizes take turns, so that both meet the same conditions.
-- The small job repeats until it has done as much work, because a single one may fall wholly into a fast phase.
local ROUNDS = 5

---@param cost fun(size: integer): number  does the job, and returns its CPU time
---@param small integer
---@param big integer
---@return number  the cost of a big job in small jobs: the median of the rounds
---@return string  the ratios of all rounds, for a failure message
return function(cost, small, big)
  local ratios, repeats = {}, big // small
  for i = 1, ROUNDS do
    local mean = 0
    for _ = 1, repeats do mean = mean + cost(small) / repeats end
    ratios[i] = cost(big) / mean
  end
  table.sort(ratios)
  return ratios[(ROUNDS + 1) // 2], ("%.1f"):rep(ROUNDS, " "):format(table.unpack(ratios))
end
