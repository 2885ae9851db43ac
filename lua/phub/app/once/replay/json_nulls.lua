-- Decides whether JSON objects keep their null members, for lua/src/modules/json.c, which asks when it meets one.
--
-- 0.9.0 drops them, so a run under its rules has to write the texts that it has written. Its digests of keys and journals
-- would also count them, so no object gets any while a member may run that release, and a node of that release cannot
-- come back afterwards.
local core = require "phub.core"
local release = require "phub.internal.release"
local rules = require "phub.app.once.replay.rules"

local json_nulls = {}

---@param is_decoding boolean
---@param is_journalled boolean  a replay repeats the calling code
---@return boolean
function json_nulls.are_kept(is_decoding, is_journalled)
  if is_journalled and not rules.apply(release.V0_10) then return false end
  if not is_decoding then return true end
  local hubs = core.hubs()
  for _, hub in ipairs(is_journalled and {} or hubs) do
    if release.expects_members_before(hub.hub_id, release.V0_10) then return false end
  end
  for _, hub in ipairs(hubs) do release.require(hub.hub_id, release.V0_10) end
  return true
end

return json_nulls
