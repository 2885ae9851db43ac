-- A semaphore that serves its processes in the order of their arrival.
local future = require "phub.future"

---@class phub.gateway.slots
---@field package size integer
---@field package tickets phub.gateway.ticket[]  the first `size` hold a slot, and the others wait
---@field private max_tickets number
local Slots = {}
Slots.__index = Slots

---@class phub.gateway.ticket  a place in the queue, which <close> gives up
---@field package slots phub.gateway.slots
---@field turn? phub.future.object  nil if a slot was free
---@field private is_closed? true
local Ticket = {}
Ticket.__index = Ticket

function Ticket:close()
  if self.is_closed then return end
  self.is_closed = true
  local tickets, size = self.slots.tickets, self.slots.size
  local place = 1
  while tickets[place] ~= self do place = place + 1 end
  table.remove(tickets, place)
  local successor = tickets[size]
  if successor and place <= size then successor.turn:resolve(true) end
end
Ticket.__close = Ticket.close

---@param timeout number
---@return boolean  true once the ticket holds a slot
function Ticket:await(timeout)
  if not self.turn then return true end
  return self.turn:await(math.max(timeout, 0)) == true
end

---@param size integer
---@param max_tickets number  that hold a slot or wait
---@return phub.gateway.slots
function Slots.new(size, max_tickets)
  return setmetatable({ size = size, max_tickets = max_tickets, tickets = {} }, Slots)
end

---@return phub.gateway.ticket?  nil if the queue is full
function Slots:join()
  local place = #self.tickets + 1
  if place > self.max_tickets then return nil end
  local ticket = setmetatable({ slots = self }, Ticket)
  if place > self.size then ticket.turn = future.new() end
  self.tickets[place] = ticket
  return ticket
end

return Slots
