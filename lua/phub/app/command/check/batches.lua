-- Sorts the entries of the children that the second pass loads into batches, each of which fills one small hub.
local core = require "phub.core"
local entries = require "phub.backup.format.entries"
local names = require "phub.app.command.check.names"
local registry = require "phub.app.actor.base.registry"
local states = require "phub.app.command.check.states"

local batches = {}

local open, remove = io.open, os.remove -- without the guards of effects.lua

local CHILDREN = 500
local BUFFER_BYTES = 8 << 20 -- of all batches together

---@class phub.check.batches
---@field file file*  temporary, with pieces of all batches
---@field pieces { at: integer, bytes: integer }[][]  by batch
---@field buffers table<integer, string[]>  by batch
---@field buffered integer  bytes
---@field numbers table<string, integer|true>  the batch of each child, once its first entry was seen
---@field children integer
local Batches = {}
Batches.__index = Batches

function Batches:__close() self.file:close() end

---@param ids table<string, true>  which this object takes over
---@param path string  for its file, whose name is removed at once
---@return phub.check.batches
function batches.new(ids, path)
  local file = assert(open(path, "w+b"))
  remove(path)
  return setmetatable({ file = file, pieces = {}, buffers = {}, buffered = 0, numbers = ids, children = 0 }, Batches)
end

function Batches:flush()
  for number, buffer in pairs(self.buffers) do
    local bytes = table.concat(buffer)
    self.pieces[number] = self.pieces[number] or {}
    table.insert(self.pieces[number], { at = assert(self.file:seek "end"), bytes = #bytes })
    assert(self.file:write(bytes))
  end
  assert(self.file:flush())
  self.buffers = {}
  self.buffered = 0
end

--- Without the entry that says that it sleeps, a child starts with its hub.
---@param kind string
---@param id string
---@param a string
---@param b string
function Batches:visit(kind, id, a, b)
  local number = self.numbers[id]
  if not number or kind == entries.SLEEP then return end
  if kind == entries.RECORD and entries.is_sealed(a) then return end -- no replay reads them
  if number == true then
    number = self.children // CHILDREN + 1
    self.numbers[id] = number
    self.children = self.children + 1
  end
  local entry = entries.pack(kind, id, a, b)
  self.buffers[number] = self.buffers[number] or {}
  table.insert(self.buffers[number], entry)
  self.buffered = self.buffered + #entry
  if self.buffered >= BUFFER_BYTES then self:flush() end
end

-- Why the child cannot run. The first pass has reported that already, unless the child has no state yet.
---@param id string
---@param packed string
---@return phub.check.finding?
local function check_usable(id, packed)
  local saved = core.state_unpack(packed)
  local def, name = registry.parse_id(id)
  if def and saved.state == nil then return states.check_version(def, saved.version) end
  local job = not def and names.open_job(saved.state)
  local cause = def and select(2, states.load(def, name, saved)) or job and names.check_job(job)
  if not cause or cause.kind == "arguments" then return nil end
  return {
    severity = "unchecked", kind = "not_loaded", type = cause.type, place = cause.place,
    text = "journals and timers belong to actors or tasks that cannot start",
    advice = "Fix the other findings of this type, and check again.",
  }
end

---@class phub.check.child
---@field timers table<string, phub.check.finding>  by name: those that only a migration can still make harmless
---@field job? phub.actor.job
---@field pid? phub.pid  once it has started
---@field run? phub.check.run  likewise

--- The entries of a batch, without the children that cannot run.
---@param number integer
---@param found phub.check.findings
---@return string entries
---@return table<string, phub.check.child> children
function Batches:read(number, found)
  local parts, children, kept = {}, {}, {}
  for i, piece in ipairs(self.pieces[number]) do
    assert(self.file:seek("set", piece.at))
    parts[i] = assert(self.file:read(piece.bytes))
  end
  local bytes = parts[2] and table.concat(parts) or parts[1]
  local keeps_all = true
  entries.visit_complete(bytes, function(kind, id, a, b)
    if kind == entries.CHILD then children[id] = { timers = {} } end
    local child, def = children[id], registry.parse_id(id)
    if not child then keeps_all = false end
    if child and kind == entries.STATE then
      if not def then child.job = names.open_job(core.state_unpack(a).state) end
      local finding = check_usable(id, a)
      if finding then
        found:add(id, finding)
        found.has_unreplayed = true
        children[id] = nil
        keeps_all = false
      end
    elseif child and kind == entries.RECORD and def and def.migrate_state then
      local timer = entries.timer_of(a, b)
      if timer then child.timers[timer] = names.check_timer(def, timer) end
    end
  end)
  if keeps_all then return bytes, children end
  entries.visit_complete(bytes, function(kind, id, a, b)
    if children[id] then table.insert(kept, entries.pack(kind, id, a, b)) end
  end)
  return table.concat(kept), children
end

return batches
