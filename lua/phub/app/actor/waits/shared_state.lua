-- One decoding of an actor's state, which many readers get as `self`, one after the other.
--
-- A reader may change `self`. A snapshot finds such changes afterwards, and undoes them. That takes a pass over the
-- state, so a large state is checked only after a *span* of readers. A span that has left a change is run again, with a
-- check after each reader. A reader has a span of its own in its first run on a state, and always once it has left a change.
local core = require "phub.core"
local registry = require "phub.app.actor.base.registry"
local states = require "phub.app.actor.state.states"

local shared_state = {}

local metatable_of = debug.getmetatable

local BYTES_PER_READER = 1024 -- of the state, for each reader of a span. Checking so many costs less than a run

---@class phub.actor.shared_state
---@field data table|false  false: the actor does not exist
---@field span integer  the most readers between two checks
---@field package def phub.actor.definition
---@field package id string
---@field package packed string|false
---@field package snapshot? phub.core.snapshot  nil if the state is not shared
---@field package tables table[]  of a shared state
---@field package metatables (table|false)[]  of those
---@field package has_kept table<string, true>  the readers that have run alone on this state, and have kept it as it was
local Shared = {}
Shared.__index = Shared

--- The states that are not in use, by child id.
---@type table<string, phub.actor.shared_state>
local idle = setmetatable({}, { __mode = "v" })

--- The functions of readers that have left a change.
---@type table<function, true>
local changers = setmetatable({}, { __mode = "k" })

--- The caller has the state for itself until it calls `give_back`. A migration may run.
---@param def phub.actor.definition
---@param name string
---@param packed string|false
---@param reader_count integer
---@return phub.actor.shared_state?  nil if this node's code cannot use the state
function shared_state.take(def, name, packed, reader_count)
  local id = registry.id(def, name)
  local kept = idle[id]
  idle[id] = nil
  if kept and kept.def == def and kept.packed == packed then return kept end
  local data = states.decode(def, name, packed)
  if data == nil then return nil end
  local self = setmetatable({ def = def, id = id, packed = packed, data = data, span = 1, has_kept = {} }, Shared)
  if not data or reader_count == 1 then return self end
  local snapshot = core.snapshot_new()
  self.snapshot, self.tables, self.metatables = snapshot, {}, {}
  for position = 1, snapshot:add(data, false, false, { closures = {}, opaque = {} }) do
    local member = snapshot:member(position)
    if type(member) == "table" then
      table.insert(self.tables, member)
      table.insert(self.metatables, metatable_of(member) or false)
    end
  end
  self.span = #packed // BYTES_PER_READER + 1
  return self
end

--- True if the reader may share a span with others.
---@param reader string
---@return boolean
function Shared:trusts(reader) return self.has_kept[reader] == true and not changers[self.def.methods[reader]] end

--- Undoes the changes of a span. Returns true if there were any.
---@param reader? string  the only one of the span
---@return boolean
function Shared:restore(reader)
  if not self.snapshot then return false end
  local changes = self.snapshot:changes()
  for _, change in ipairs(changes) do rawset(change.container --[[@as table]], change.key, change.old) end
  local has_changed, tables, metatables = changes[1] ~= nil, self.tables, self.metatables
  for i = 1, #tables do
    if (metatable_of(tables[i]) or false) ~= metatables[i] then
      debug.setmetatable(tables[i], metatables[i] or nil)
      has_changed = true
    end
  end
  if reader and has_changed then changers[self.def.methods[reader]] = true end
  if reader and not has_changed then self.has_kept[reader] = true end
  return has_changed
end

--- Only after `restore`.
function Shared:give_back()
  if self.snapshot then idle[self.id] = self end
end

return shared_state
