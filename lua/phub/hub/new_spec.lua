-- The new spec of a restart, on the requesting node. It is altered and admitted once, and every holder gets that result.
local core = require "phub.core"
local rows = require "phub.hub.rows"

local POLL_MS = 50
local READ_MS = 2000 -- for one read of the row, even if the request's time is over

---@class phub.new_spec
---@field hub string
---@field given phub.hub_child_spec  as the caller has passed it
---@field final? phub.hub_child_spec  altered and admitted
---@field sent? phub.new_spec.sent  the last question
local NewSpec = {}
NewSpec.__index = NewSpec

---@class phub.new_spec.sent
---@field start? integer  the child's start at that time,
---@field version? integer  and the version of its spec

---@param hub string
---@param given phub.hub_child_spec
---@return phub.new_spec
function NewSpec.new(hub, given) return setmetatable({ hub = hub, given = given }, NewSpec) end

--- Alters and admits the spec, unless that has been done.
---@return phub.error?
function NewSpec:prepare()
  if self.final then return nil end
  local _, _, metadata = core.child_lookup(self.hub, self.given.id, { with_metadata = true })
  local final, err = core.prepare_spec(self.hub, self.given, { metadata = metadata })
  self.final = final
  return err
end

--- The question that makes a holder restart its instance with this spec.
---@return table?, phub.error?
function NewSpec:question()
  local err = self:prepare()
  if err then return nil, err end
  local start, version = core.spec_version(self.hub, self.given.id)
  self.sent = { start = start, version = version }
  return { "restart_here_as", self.hub, self.final }
end

--- Ignores what a restart cannot change, and what only some copies of a spec have.
---@param spec table
---@return integer?
local function hash(spec)
  local copy = {}
  for name, value in next, spec do copy[name] = value end
  copy.id = "any"
  copy.nodes = nil
  copy.durable = true
  return (core.spec_hash(copy))
end

--- A holder that fails before it has stored the spec loses it. The next holder finds the old spec in the row, and gives
--- the child another start. Within one start, specs only replace each other, and the last one is right for all requests.
---@param stored table  the spec in the child's row, with which the registry agrees
---@return boolean
function NewSpec:is_lost(stored)
  local sent = assert(self.sent)
  local start, version = core.spec_version(self.hub, self.given.id)
  local is_same_start = start ~= nil and start == sent.start
  if is_same_start and version > sent.version then return false end
  return hash(stored) ~= hash(self.final)
end

--- Waits until the child's row in a database has this spec or a later one. False: a failure has undone the restart.
---@param deadline number
---@return boolean?, phub.error?
function NewSpec:await_stored(deadline)
  local id = self.given.id
  while rows.exist(self.hub) do
    local row, err = rows.find(self.hub, id, math.max(deadline - core.now(), READ_MS))
    if not row and not err then return nil, core.error("no_child", "there is no child " .. id) end
    local listed = core.child_lookup(self.hub, id)
    local has_settled = row and (not listed or hash(listed) == hash(row.spec))
    if row and has_settled then return not self:is_lost(row.spec) end
    if core.now() >= deadline then return nil, core.error("timeout", "the new spec has not been stored in time") end
    core.sleep(POLL_MS)
  end
  return true
end

return NewSpec
