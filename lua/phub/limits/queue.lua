-- A fair queue: the keys take turns, and each key's items leave in their order, urgent ones first.
-- Every operation takes constant time, and a key without items takes no memory.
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
function queues.new() return setmetatable({ turns = new_list(), lanes = {} }, Queue) end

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
  end
end

--- Takes the next item of a queue that is not empty.
---@return any
function Queue:pop()
  local lane = self.turns.next.value
  unlink(lane.turn)
  lane.turn = append(self.turns, lane)
  local link = is_empty(lane.urgent) and lane.normal.next or lane.urgent.next
  self:remove(link)
  return link.value
end

return queues
