-- Gates for rolling upgrades. A gate names the release that introduced its feature; see core/hub/release.h.
local core = require "phub.core"

local release = {}

---@alias phub.release integer

--- Questions about problems name this release, or a node of 0.6.0 answers them as for 0.5.0.
---@type phub.release
release.V0_6 = 6

--- The first release after commit e679ce52.
---@type phub.release
release.V0_7 = 7

--- The first release after commit 72584a6e.
---@type phub.release
release.V0_8 = 8

--- True if a reachable member or observer of the hub runs a release before `since`. Such a node may still join later.
---@type fun(hub: string, since: phub.release): boolean
release.has_members_before = core.has_members_before

--- Makes the hub refuse nodes of releases before `since` from now on. Call it before storing what they would misread.
--- False, without an effect, while such a node is reachable or is expected back, or while this node has no quorum or
--- has not met its cluster.
---@type fun(hub: string, since: phub.release): boolean
release.require = core.require_release

return release
