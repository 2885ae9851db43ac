-- What a watch has to send next: a state to make a view of, a reader's result or an error. Watches share snapshots.
local core = require "phub.core"
local json = require "phub.json"

local snapshots = { LARGE_BYTES = 16384 }

local KEEP_MS = 1000 -- for which slow watchers may keep a large snapshot in memory
local WEAK = { __mode = "v" }

---@class phub.gateway.snapshot
---@field state? table|false  false if the actor does not exist, or with `member`; nil once the snapshot has expired
---@field packed? string|false  that state, while readers are watched
---@field member? string  `"view":...` or `"error":...`, which is sent instead of a view
---@field serial integer  grows with each change of the state
---@field revision? string  covers the state and the rows
---@field incarnation? integer
---@field watchers? integer  how many the feed had
---@field events table<phub.gateway.event_format, any>  what view.lua has made of it

---@param weak phub.gateway.snapshot[]
local function expire(weak)
  core.sleep(KEEP_MS)
  local snapshot = weak[1]
  if not snapshot then return end
  snapshot.state = nil
  snapshot.packed = nil
  snapshot.member = nil
  snapshot.events = {}
end

---@param snapshot phub.gateway.snapshot  a large one
function snapshots.expire_later(snapshot)
  local weak = setmetatable({ snapshot }, WEAK)
  core.spawn(function() expire(weak) end)
end

--- Gives a snapshot that has expired during a slow `allow` another period. Otherwise it would never be sent.
---@param snapshot phub.gateway.snapshot
---@param state table|false
---@param member? string
function snapshots.revive(snapshot, state, member)
  if snapshot.state ~= nil then return end
  snapshot.state = state
  snapshot.member = member
  snapshots.expire_later(snapshot)
end

---@param failed phub.gateway.failure
---@return string?  nil if JSON cannot hold the details of a refusal
function snapshots.member_of(failed)
  local text = json.encode(failed.error)
  return text and '"error":' .. text
end

---@param member string
---@param serial? integer
---@return phub.gateway.snapshot
function snapshots.of_member(member, serial)
  local snapshot = { state = false, member = member, serial = serial or 0, events = {} }
  if #member > snapshots.LARGE_BYTES then snapshots.expire_later(snapshot) end
  return snapshot
end

return snapshots
