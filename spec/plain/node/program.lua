-- The state of the random program on one node, and what its actions choose from.
local draw = require "spec.plain.draw"
local process = require "phub".process

local chance, one, pick = draw.chance, draw.one, draw.pick

local KEPT_ITEMS = 8

local program = {
  plan = nil, ---@type plain.plan
  number = 0,        -- of this node
  actions = {},      -- each as often as its weight
  fuel = 0,          -- actions that may still begin: they cause each other
  is_calm = false,   -- no more actions, endings or failures of strategies
  is_leaving = false,
  has_ended = false, -- an action has stopped a hub or the node
  hub_pids = {},     -- by id
  pids = {}, futures = {}, timers = {}, -- some recent ones
}

--- Performs random actions, each with this probability.
---@param place plain.place
function program.act(place, probability)
  while not program.is_calm and program.fuel > 0 and chance(probability or program.plan.nesting) do
    program.fuel = program.fuel - 1
    local action = one(program.actions)
    if not action.places or action.places[place] then action.run(place) end
  end
end

--- The function of a process that only acts.
function program.script() program.act("process", 0.8) end

--- Adds the item to a list of recent ones, unless it is nil, and returns it.
function program.keep(list, item)
  if item then list[math.random(math.min(#list + 1, KEPT_ITEMS))] = item end
  return item
end

---@return plain.hub
function program.hub() return one(program.plan.hubs) end

--- The id of a child that anybody starts and stops.
function program.id() return "c" .. math.random(program.plan.ids) end

function program.ids()
  local first, second = program.id(), program.id()
  return { first, second ~= first and second or nil }
end

--- The id of such a child or of a kept one, which nobody stops, although anybody may kill, move or restart it.
function program.any_id(hub) return chance(0.3) and ("%s:keep%d"):format(hub.id, math.random(3)) or program.id() end

--- Never that of a job, which must end only by its own decision.
function program.pid()
  local hub = program.hub()
  local child = chance(0.6) and require "phub".get_pid(hub.id, program.any_id(hub))
  return child or one(program.pids) or process.spawn(program.script)
end

function program.name() return pick("x", "y") end

function program.destination()
  return pick(program.pid(), program.pid(), program.name(), { program.name(), one(program.plan.names) })
end

function program.address()
  local hub = program.hub()
  return { hub = hub.id, child = program.any_id(hub) }
end

function program.message() return pick("act", "act", "act", "ping", "defer", "change", "stop") end

--- Decides whether an action ends a hub or the node.
function program.decides_to_end()
  local is_anchor = program.plan.has_anchor and program.number == 1
  if is_anchor or program.is_leaving or not chance(0.15) then return false end
  program.has_ended = true
  return true
end

--- A handler that acts. That of an alter hook must not wait, so it only fails.
function program.handler(key)
  return { id = pick("a", "b", "c"), p = math.random(3), fn = function(data)
    if not key:find "alter" then
      program.act("borrowed", 0.5)
    elseif not program.is_calm and chance(0.2) then
      error "on purpose"
    end
    return data
  end }
end

return program
