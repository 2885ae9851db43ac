-- What the problems of the application layer are found in.
local stuck = require "phub.app.operator.stuck"
local tasks = require "phub.app.operator.tasks"
local undeclared_types = require "phub.app.operator.undeclared_types"

---@class (partial) phub.problem.facts
---@field suspended phub.once.stuck[]  children on this node
---@field failing_senders phub.once.stuck[]  likewise, those with a failing cast
---@field backlogged phub.once.stuck[]  likewise, those whose outbox is at least half full
---@field unrestored { id: string, sender: string }[]  ruined and stopped actors, each with a child that waits for it
---@field ignoring_cancel string[]  ids of cancelled tasks that keep running into the fence
---@field hanging string[]  likewise, of those whose callback has run for over 5 minutes, the oldest first
---@field undeclared table<string, string>  the id of one actor of each stored type that no node declares

local HANGING_MS = 300000 -- as in the alert PhubMethodHangs

---@param children phub.once.stuck[]
---@param hub_id string
---@return { id: string, sender: string }[]
local function find_unrestored(children, hub_id)
  local list, seen = {}, {}
  for _, child in ipairs(children) do
    for _, id in ipairs(child.hub == hub_id and child.unrestored or {}) do
      if not seen[id] then table.insert(list, { id = id, sender = child.id }) end
      seen[id] = true
    end
  end
  return list
end

--- May wait for the search for undeclared types.
---@param hub_ids table<string, any>  the hubs whose shared problems this node finds
---@return fun(facts: phub.problem.facts)  adds the fields above
local function read(hub_ids)
  local undeclared = {}
  for id in pairs(hub_ids) do undeclared[id] = undeclared_types.recent(id) end
  local children, running = stuck.children(), stuck.running()
  return function(facts)
    local id = facts.hub.hub_id
    facts.suspended, facts.failing_senders = {}, {}
    facts.backlogged = {}
    facts.unrestored = find_unrestored(children, id)
    for _, child in ipairs(children) do
      if child.hub == id and child.suspended then table.insert(facts.suspended, child) end
      if child.hub == id and child.failing_casts > 0 then table.insert(facts.failing_senders, child) end
      if child.hub == id and child.backlog then table.insert(facts.backlogged, child) end
    end
    facts.ignoring_cancel = tasks.ignoring_cancel(id)
    facts.undeclared = undeclared[id] or {}
    facts.hanging = {}
    for _, child in ipairs(running) do
      if child.hub == id and child.ms > HANGING_MS then table.insert(facts.hanging, child.id) end
    end
  end
end

return { read = read }
