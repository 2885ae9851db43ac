-- The console's view of a hub: its nodes, some children of each, and the latest moves and restarts.
-- The questions are { "hub_map", name, arguments... }.
local ask = require "phub.peer.ask"
local core = require "phub.core"
local inspect = require "phub.inspect.answers"
local overview = require "phub.inspect.overview"
local sorted_keys = require "phub.internal.sorted_keys"

local hub_map = {}

local ASK_MS, READ_MS = 700, 8000
local MAX_IDS = 60 -- for each place
local MAX_EVENTS = 50

---@class phub.hub_map.event
---@field kind "moved"|"restarted"
---@field id string
---@field is_cut? true  the id is longer
---@field node string
---@field from? string  the node that the child has left, if its new node has seen it there
---@field cause? "placement"|"loss"|"stop"|"drain"|"partition"|"failure"|"request"  why; 0.10.0 sends none
---@field time integer  ms since 1970
---@field age_ms integer

---@class phub.hub_map.place : phub.inspect.place
---@field count integer  of the children whose id contains the text
---@field ids string[]  some of them

---@return string[]
function hub_map.names_here()
  local names = {}
  for i, hub in ipairs(core.hubs()) do names[i] = hub.hub_id end
  return names
end

---@return table<string, string>  a node that runs it, by hub
local function find_hubs()
  local nodes = {}
  for node, names in pairs((ask.all({ "hub_map", "names_here" }, ASK_MS))) do
    for _, name in ipairs(names) do nodes[name] = node end
  end
  return nodes
end

--- The hubs of all nodes.
---@return string[]
function hub_map.names() return sorted_keys(find_hubs()) end

---@param hub_id string
---@return { events: phub.hub_map.event[], moves: integer, restarts: integer, incarnation: string }|false
function hub_map.events_here(hub_id)
  local events, moves, restarts = core.hub_recent(hub_id)
  if not events then return false end
  for _, event in ipairs(events) do
    event.node = core.node_self()
    event.age_ms = core.wall() - event.time
  end
  return { events = events, moves = moves, restarts = restarts, incarnation = overview.INCARNATION }
end

-- The child whose id is the text, and those with events, are always among the ids of their place.
---@param tag? string
---@param events phub.hub_map.event[]
---@return phub.hub_map.place[]
---@return table<string, true>  those of these children that were found
local function read_places(hub_id, text, tag, events)
  local by_name, places, is_preferred, is_found = {}, {}, { [text] = true }, {}
  for _, event in ipairs(events) do is_preferred[event.id] = true end
  inspect.children({ hub = hub_id, tag = tag }, function(ids, place)
    local name = place.node or place.waiting --[[@as string]]
    local known = by_name[name] or { node = place.node, waiting = place.waiting, count = 0, ids = {} }
    by_name[name] = known
    for _, id in ipairs(ids) do
      if text == "" or id:find(text, 1, true) then
        known.count = known.count + 1
        if is_preferred[id] then
          is_found[id] = true
          table.insert(known.ids, 1, id)
          known.ids[MAX_IDS + 1] = nil
        elseif known.count <= MAX_IDS then
          table.insert(known.ids, id)
        end
      end
    end
  end)
  for i, name in ipairs(sorted_keys(by_name)) do places[i] = by_name[name] end
  return places, is_found
end

local function add_events(map, hub_id)
  local answers, failed = ask.all({ "hub_map", "events_here", hub_id }, ASK_MS)
  local events = {}
  for node, answer in pairs(answers) do
    if answer then
      map.shares[node] = { moves = answer.moves, restarts = answer.restarts, incarnation = answer.incarnation }
      table.move(answer.events, 1, #answer.events, #events + 1, events)
      map.moves = map.moves + answer.moves
      map.restarts = map.restarts + answer.restarts
    end
  end
  table.sort(events, function(a, b) return a.time > b.time or a.time == b.time and a.id < b.id end)
  map.events = table.move(events, 1, MAX_EVENTS, 1, {})
  map.failed = failed
end

---@param hub_id string
---@param text string  only children whose id contains it
---@param tag? string  only children with it. The answer repeats it, because 0.10.0 ignores it
---@return table?, phub.error?
function hub_map.read_here(hub_id, text, tag)
  local status = inspect.status(ASK_MS)
  local map = { problems = {}, zones = status.zones, labels = status.labels, tag = tag, moves = 0, restarts = 0,
    shares = {} }
  for _, hub in ipairs(status.hubs) do
    if hub.id == hub_id then map.hub = hub end
  end
  if not map.hub then return nil, core.error("not_alive", "no node runs a hub " .. hub_id) end
  for _, problem in ipairs(status.problems) do
    if (problem.hub or hub_id) == hub_id then table.insert(map.problems, problem) end
  end
  add_events(map, hub_id)
  local is_found
  map.places, is_found = read_places(hub_id, text, tag, map.events)
  for i = tag and #map.events or 0, 1, -1 do
    if not is_found[map.events[i].id] then table.remove(map.events, i) end
  end
  return map
end

--- The same from any node that runs the hub.
---@param hub_id string
---@param text string
---@param tag? string
---@return table?, phub.error?
function hub_map.read(hub_id, text, tag)
  local node = not inspect.hubs(hub_id) and find_hubs()[hub_id]
  if node then return ask.node(node, { "hub_map", "read_here", hub_id, text, tag }, READ_MS) end
  return hub_map.read_here(hub_id, text, tag)
end

return hub_map
