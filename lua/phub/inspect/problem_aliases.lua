-- The `phub ready` of 0.5.0 fails for every kind of problem that it does not know, which would stall an upgrade.
-- So that release gets a newer problem that allows a stop under an old kind, with its own text, advice and severity.
local release = require "phub.internal.release"

local aliases = {}

local ALIAS = "waiting_children"

local IGNORED_BY_0_5 = {
  damaged_children = true, lost_states = true, slow_disk = true, same_zone = true, zone_majority = true,
  keys_refused = true, many_keys = true, waiting_children = true, suspended = true, failing_casts = true,
  ignored_cancel = true, hanging = true,
}

---@param answer table  with the field `problems`, which is changed
---@param asker? phub.release  0.5.0 sends none
---@return table answer
function aliases.apply(answer, asker)
  if asker and asker >= release.V0_6 then return answer end
  for _, problem in ipairs(answer.problems or {}) do
    if problem.allows_stop and not IGNORED_BY_0_5[problem.kind] then
      problem.actual_kind = problem.kind
      problem.kind = ALIAS
      problem.cause = nil -- 0.5.0 could not describe the merged group
    end
  end
  return answer
end

--- For problems that a node of 0.5.0 has passed on.
---@param list phub.problem[]
function aliases.remove(list)
  for _, problem in ipairs(list) do
    problem.kind = problem.actual_kind or problem.kind
    problem.actual_kind = nil
  end
end

return aliases
