-- Gates for rolling upgrades. A gate names the release that introduced its feature; see core/hub/host/release.h.
local core = require "phub.core"

local release = {}

---@alias phub.release integer

--- The first release after commit 9185e2a9.
---@type phub.release
release.V0_11 = 11

--- True if a reachable member or observer of the hub runs a release before `since`. Such a node may still join later.
---@type fun(hub: string, since: phub.release): boolean
release.has_members_before = core.has_members_before

--- The same for one node.
---@type fun(hub: string, since: phub.release, node: string): boolean
release.member_runs_before = core.member_runs_before

--- True if such a node is reachable or is expected back.
---@type fun(hub: string, since: phub.release): boolean
release.expects_members_before = core.expects_members_before

--- Makes the hub refuse nodes of releases before `since` from now on. Call it before storing what they would misread.
--- False, without an effect, while such a node is reachable or is expected back, or while this node has no quorum or
--- has not met its cluster.
---@type fun(hub: string, since: phub.release): boolean
release.require = core.require_release

--- True if the hub does so, and may hold what those nodes would misread.
---@type fun(hub: string, since: phub.release): boolean
release.refuses_before = core.refuses_before

---@param version string
---@return integer  grows with the major and the minor number
local function rank(version)
  local major, minor = version:match "^(%d+)%.(%d+)"
  return tonumber(major) << 32 | tonumber(minor)
end

--- True if this release does not work with the release of that version.
---@param version string
---@return boolean
function release.is_too_old(version) return rank(version) < rank(core.previous_version) end

--- The error of a command that does not work with a node.
---@param node string  its name, or a description
---@return phub.error
function release.refusal(node)
  local text = "%s runs a phub older than %s; upgrade it, or use its own command"
  return core.error("old_members", text:format(node, core.previous_version))
end

return release
