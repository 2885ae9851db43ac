-- The state that a method has committed with its events. Its view decides who may see them: a feed skips states, so a
-- later view could admit a user who was excluded at that commit.
local core = require "phub.core"
local kept_states = require "phub.app.gateway.live.kept_states"
local view = require "phub.app.gateway.live.view"

local WEAK = { __mode = "v" }

---@class phub.gateway.commit
---@field packed? string  nil once nobody holds the commit, or if there was no room for the state
---@field private holders integer  the batches and parcels that wait with it
---@field private shelf phub.gateway.shelf
---@field private number integer  on that shelf
---@field private decoded? { snapshot: phub.gateway.snapshot? }  weak, because no limit counts it
local Commit = {}
Commit.__index = Commit

--- The caller holds the commit.
---@param shelf phub.gateway.shelf
---@param packed string
---@return phub.gateway.commit
function Commit.new(shelf, packed)
  local self = setmetatable({ packed = packed, holders = 1, shelf = shelf, number = 0 }, Commit)
  self.number = kept_states.add(shelf, self)
  return self
end

function Commit:hold() self.holders = self.holders + 1 end

function Commit:release()
  assert(self.holders > 0)
  self.holders = self.holders - 1
  if self.holders == 0 then kept_states.remove(self.shelf, self.number) end
end

--- Whether `allow` admits the user to this state, and the view is not null, false or a failure. Nil if that is unknown.
---@param watch phub.gateway.watch
---@param user phub.gateway.user?
---@param format phub.gateway.event_format
---@return boolean?
function Commit:is_visible(watch, user, format)
  local source, packed = watch.source, self.packed
  if not packed then return nil end
  local snapshot = self.decoded and self.decoded.snapshot
  if not snapshot then
    local state, err = view.decode(source.def, source.name, packed)
    if err then return nil end
    local revision = state and core.state_revision(packed) or ""
    snapshot = { state = state, serial = 0, revision = revision, watchers = math.maxinteger, events = {} }
    self.decoded = setmetatable({ snapshot = snapshot }, WEAK)
  end
  if snapshot.revision == watch.visible_revision then return true end
  local verdict = source.def.allow_takes_state and watch.grant and watch.grant:check(snapshot.state) or "allowed"
  if verdict == "undecided" then return nil end
  return verdict == "allowed" and view.event(source, snapshot, snapshot.state or false, user, format).is_visible
end

return Commit
