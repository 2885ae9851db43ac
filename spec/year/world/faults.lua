-- The faults that are under way, and what the promise demands in spite of them.

---@class year.fault
---@field subject string|integer  a node's number, or a name such as "network". Each has one fault at a time
---@field nodes? integer[]  that cannot serve
---@field is_total? boolean  no call has to succeed
---@field is_outage? boolean  no call can succeed
---@field is_erratic? boolean  a failed call says nothing about the one before

---@class year.faults
---@field site year.site
---@field active table<string|integer, year.fault>
---@field bad_disks table<integer, integer>  by node, the event that lost or damaged it, until the repair is confirmed
---@field is_beyond_promise boolean  so many disks were bad that writes may be lost, and no operator has dealt with it
---@field clocks_right_at? number  after a wrong clock: when the true time passes the latest that it has shown
---@field changed_at number
---@field outage_began? number  while it is certain that no call can succeed
---@field outage_ms number  of the outages that are over
local Faults = {}
Faults.__index = Faults

--- So much of an outage may lie between two probes of the uptime.
Faults.UNNOTICED_MS = 4000

---@param site year.site
---@return year.faults
function Faults.new(site)
  return setmetatable({
    site = site, active = {}, bad_disks = {}, is_beyond_promise = false, changed_at = 0, outage_ms = 0,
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

function Faults:note_change()
  local now = self.site:now()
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
  self:note_change()
end

function Faults:trust_disks()
  self.bad_disks = {}
  self.is_beyond_promise = false
  self:note_change()
end

function Faults:is_calm() return next(self.active) == nil end

---@param property "is_total"|"is_outage"|"is_erratic"
function Faults:has(property)
  for _, fault in pairs(self.active) do
    if fault[property] then return true end
  end
  return false
end

---@return table<integer, any>  the nodes that cannot serve
function Faults:affected()
  local nodes = {}
  for _, fault in pairs(self.active) do
    for _, node in ipairs(fault.nodes or {}) do nodes[node] = true end
  end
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

--- True if line 10 of the promise lets no call wait.
function Faults:must_serve()
  if self.is_beyond_promise or self:has "is_total" then return false end
  if self.site.settings.storage == "directories" then return self:is_one_zone(self:affected()) end
  return self:unaffected()[1] ~= nil
end

---@return integer[]
function Faults:unaffected()
  local nodes, is_affected = {}, self:affected()
  for _, node in ipairs(self.site:running()) do
    if not is_affected[node] then table.insert(nodes, node) end
  end
  return nodes
end

return Faults
