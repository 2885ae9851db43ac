-- A fair queue: the keys take turns, and each key's items leave in their order, urgent ones first.
-- A key that has its share of the slots lets others pass, or slow work would end up with all of them.
-- A key without items and slots takes no memory.
local queues = {}

---@class phub.limits.link  a member of a circular list, or its head
---@field next phub.limits.link
---@field previous phub.limits.link
---@field value any
---@field lane? phub.limits.lane  of an item

---@class phub.limits.lane  the items of one key
---@field key string
---@field urgent phub.limits.link
---@field normal phub.limits.link
---@field turn? phub.limits.link  its place among the keys

---@class phub.limits.queue
---@field turns phub.limits.link
---@field lanes table<string, phub.limits.lane>
---@field lane_count integer
---@field slots table<string, integer>  that each key has taken
local Queue = {}
Queue.__index = Queue

local function new_list()
  local head = {}
  head.next = head
  head.previous = head
  return head
end

local function is_empty(head) return head.next == head end

local function append(head, value)
  local link = { value = value, next = head, previous = head.previous }
  head.previous.next = link
  head.previous = link
  return link
end

local function unlink(link)
  link.previous.next = link.next
  link.next.previous = link.previous
end

---@return phub.limits.queue
function queues.new() return setmetatable({ turns = new_list(), lanes = {}, lane_count = 0, slots = {} }, Queue) end

---@return boolean
function Queue:is_empty() return is_empty(self.turns) end

---@param key string
---@param item any
---@param is_urgent? boolean
---@return phub.limits.link  for `remove`
function Queue:push(key, item, is_urgent)
  local lane = self.lanes[key]
  if not lane then
    lane = { key = key, urgent = new_list(), normal = new_list() }
    lane.turn = append(self.turns, lane)
    self.lanes[key] = lane
    self.lane_count = self.lane_count + 1
  end
  local link = append(is_urgent and lane.urgent or lane.normal, item)
  link.lane = lane
  return link
end

--- Removes an item, which does not cost its key a turn.
---@param link phub.limits.link
function Queue:remove(link)
  local lane = assert(link.lane)
  unlink(link)
  if is_empty(lane.urgent) and is_empty(lane.normal) then
    unlink(lane.turn)
    self.lanes[lane.key] = nil
    self.lane_count = self.lane_count - 1
  end
end

---@param key string
---@param change integer
function Queue:count_slot(key, change)
  local count = (self.slots[key] or 0) + change
  self.slots[key] = count > 0 and count or nil
end

---@param key string
---@return boolean
function Queue:has_slots(key) return self.slots[key] ~= nil end

-- The first lane with room in its share, or else the first with the fewest slots.
---@param self phub.limits.queue
---@param concurrent number
---@param is_deferred? fun(key: string): boolean
---@return phub.limits.lane?
local function next_lane(self, concurrent, is_deferred)
  local share = math.max(concurrent / self.lane_count, 1)
  local turn = self.turns.next
  local best, fewest = nil, math.huge
  while turn ~= self.turns do
    local lane = turn.value
    if not (is_deferred and is_deferred(lane.key)) then
      local count = self.slots[lane.key] or 0
      if count + 1 <= share then return lane end
      if count < fewest then best, fewest = lane, count end
    end
    turn = turn.next
  end
  return best
end

--- Takes the next item of a key that is not deferred, if there is one.
---@param concurrent number  how many slots all keys share
---@param is_deferred? fun(key: string): boolean
---@return any
function Queue:pop(concurrent, is_deferred)
  local lane = next_lane(self, concurrent, is_deferred)
  if not lane then return nil end
  unlink(lane.turn)
  lane.turn = append(self.turns, lane)
  local link = is_empty(lane.urgent) and lane.normal.next or lane.urgent.next
  self:remove(link)
  return link.value
end

return queues
