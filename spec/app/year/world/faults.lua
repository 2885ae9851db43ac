-- The faults that are under way, and what the promise demands in spite of them.

---@class year.fault
---@field subject string|integer  a node's number, or a name such as "network". Each has one fault at a time
---@field nodes? integer[]  that cannot serve
---@field sides? table<integer, integer>  by node. Different sides have no link, and a node without one reaches both
---@field flapping? integer  a node whose links to all others come and go
---@field rows? table<string, true>  the children whose rows fail
---@field latency? integer  the most ms that a message takes
---@field queue_ms? integer  what a message may wait for on a narrow link
---@field sync_ms? integer  what a sync takes
---@field is_total? boolean  the database is unusable, so no call has to succeed
---@field is_outage? boolean  no call can succeed
---@field is_erratic? boolean  a failed call says nothing about the one before

---@class year.faults
---@field site year.site
---@field active table<string|integer, year.fault>
---@field bad_disks table<integer, integer>  by node, the event that lost or damaged it, until the repair is confirmed
---@field is_beyond_promise boolean  so many disks were bad that writes may be lost, and no operator has dealt with it
---@field clocks_right_at? number  after a wrong clock: when the true time passes the latest that it has shown
---@field clock_steps { began: number, right_at: number, offset: integer }[]
---@field is_reserved? boolean  activities must not begin faults: an exclusive event or a collision has the cluster
---@field changed_at number
---@field ended_at number  of the last fault
---@field absent table<integer, true>  the nodes that the others have had to do without since `changed_at`
---@field replaced table<integer, true>  those that are absent for so long that their states have two other copies
---@field outage_began? number  while it is certain that no call can succeed
---@field outage_ms number  of the outages that are over
local Faults = {}
Faults.__index = Faults

--- So much of an outage may lie between two probes of the uptime.
Faults.UNNOTICED_MS = 4000

--- The ms within which the cluster has to do what it must, once faults have stopped changing.
Faults.PATIENCE = 90000

---@param site year.site
---@return year.faults
function Faults.new(site)
  return setmetatable({
    site = site, active = {}, bad_disks = {}, is_beyond_promise = false, changed_at = 0, outage_ms = 0,
    ended_at = 0, absent = {}, replaced = {}, clock_steps = {},
  }, Faults)
end

local function has_too_few_nodes(self)
  local settings, alive = self.site.settings, 0
  for node = 1, settings.nodes do
    local state = self.site.hosts[node].state
    if state ~= "down" and state ~= "paused" then alive = alive + 1 end
  end
  return alive <= (settings.storage == "directories" and settings.nodes // 2 or 0)
end

local function note_replacements(self)
  local has_had_time = self.site:now() - self.changed_at > Faults.PATIENCE
  local affected, replaced = self:affected(), {}
  for node in pairs(affected) do replaced[node] = has_had_time and self.absent[node] or self.replaced[node] end
  self.replaced = replaced
  self.absent = self:must_serve() and affected or {}
end

function Faults:note_change()
  local now = self.site:now()
  note_replacements(self)
  self.changed_at = now
  if self:has "is_outage" or has_too_few_nodes(self) then
    self.outage_began = self.outage_began or now
  elseif self.outage_began then
    self.outage_ms = self.outage_ms + math.max(now - self.outage_began - Faults.UNNOTICED_MS, 0)
    self.outage_began = nil
  end
end

---@param fault year.fault
---@return boolean  false if its subject has a fault already
function Faults:begin(fault)
  if self.active[fault.subject] then return false end
  self.active[fault.subject] = fault
  self:note_change()
  return true
end

function Faults:finish(subject)
  self.active[subject] = nil
  self.ended_at = self.site:now()
  self:note_change()
end

function Faults:trust_disks()
  self.bad_disks = {}
  self.is_beyond_promise = false
  self:note_change()
end

function Faults:is_calm() return next(self.active) == nil end

--- The value of this field in a fault that is under way.
---@param property string
function Faults:has(property)
  for _, fault in pairs(self.active) do
    if fault[property] then return fault[property] end
  end
  return nil
end

--- Extends a time limit by the ms that so many messages in a row take with slow links and syncs.
function Faults:allow(ms, messages)
  return ms + messages * ((self:has "latency" or 0) + (self:has "queue_ms" or 0) + (self:has "sync_ms" or 0))
end

-- The nodes on the smaller side of a partition, unless a node relays between the sides.
local function smaller_side(self, flapping)
  local sides, members = self:has "sides", { {}, {} }
  for node = 1, sides and self.site.settings.nodes or 0 do
    if not self.active[node] and node ~= flapping then
      if not sides[node] then return {} end
      table.insert(members[sides[node]], node)
    end
  end
  return members[#members[1] <= #members[2] and 1 or 2]
end

local function has_working_peer(self, node)
  for other = 1, self.site.settings.nodes do
    if other ~= node and not self.active[other] then return true end
  end
  return false
end

-- A flapping node is a side by itself.
local function cut_off(self)
  local flapping = self:has "flapping"
  local nodes = smaller_side(self, flapping)
  if flapping and not self.active[flapping] and has_working_peer(self, flapping) then table.insert(nodes, flapping) end
  return nodes
end

---@return table<integer, true>  the nodes that cannot serve
function Faults:affected()
  local nodes = {}
  for _, fault in pairs(self.active) do
    for _, node in ipairs(fault.nodes or {}) do nodes[node] = true end
  end
  for _, node in ipairs(self.site.settings.storage == "directories" and cut_off(self) or {}) do nodes[node] = true end
  return nodes
end

--- True if these nodes and the bad disks are all in one zone. A node without a zone is a zone by itself.
---@param nodes table<integer, any>
function Faults:is_one_zone(nodes)
  local zone
  for number, node in ipairs(self.site.cluster) do
    if nodes[number] or self.bad_disks[number] then
      if zone and zone ~= node.zone then return false end
      zone = node.zone or number
    end
  end
  return true
end

--- True if the cluster has what all calls need: a majority with good disks, or the database.
function Faults:has_storage()
  if self.is_beyond_promise or self:has "is_total" then return false end
  local settings, good = self.site.settings, 0
  for _, node in ipairs(self:unaffected()) do
    if not self.bad_disks[node] then good = good + 1 end
  end
  return good > (settings.storage == "directories" and settings.nodes // 2 or 0)
end

--- True if line 10 of the promise lets no call wait, wherever its actor is, unless the actor's row fails. Otherwise
--- checks/availability.lua judges single actors.
function Faults:must_serve()
  if not self:has_storage() then return false end
  if self.site.settings.storage == "postgresql" then return cut_off(self)[1] == nil end
  local holders = self:affected()
  for node in pairs(self.replaced) do holders[node] = nil end
  return self:is_one_zone(holders)
end

function Faults:has_failing_row(id) return (self:has "rows" or {})[id] == true end

---@return integer[]
function Faults:unaffected()
  local nodes, is_affected = {}, self:affected()
  for _, node in ipairs(self.site:running()) do
    if not is_affected[node] then table.insert(nodes, node) end
  end
  return nodes
end

return Faults
