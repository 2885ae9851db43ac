-- Groups similar states of actors into phases. Learns which calls are worth trying in each, and how to get there again.

---@class phub.simulation.way  the first steps of a script, which bring an actor into a phase
---@field script phub.simulation.script
---@field length integer
---@field cost integer
---@field type string
---@field name string

---@class phub.simulation.phase
---@field visits integer
---@field verdicts table<phub.simulation.action, table<string, integer>>  how often each was given
---@field way? phub.simulation.way  the cheapest so far

---@class phub.simulation.phases
---@field is_word table<string, true>  the source's literals
---@field by_key table<string, phub.simulation.phase>
---@field by_state table<table, phub.simulation.phase>
---@field reached phub.simulation.phase[]  those with a way
local Phases = {}
Phases.__index = Phases

local MANY = 3 -- longer lists are alike
local MAX_WAY = 300
local CONTESTANTS = 4
local USUAL_PERCENT = 10
local ENOUGH_TRIES = 5

---@param is_word table<string, true>
---@return phub.simulation.phases
function Phases.new(is_word)
  local by_state = setmetatable({}, { __mode = "k" })
  return setmetatable({ is_word = is_word, by_key = {}, by_state = by_state, reached = {} }, Phases)
end

local function outline(self, value)
  if type(value) == "table" then return next(value) and math.min(#value, MANY) end
  return (value == true or self.is_word[value]) and value
end

--- States of one phase have the same fields, with the same flags, words and short lists.
---@param type_name string
---@param state? table
---@return phub.simulation.phase
function Phases:of(type_name, state)
  if self.by_state[state] then return self.by_state[state] end
  local parts = {}
  for field, value in pairs(state or {}) do table.insert(parts, ("%s=%s"):format(field, outline(self, value))) end
  table.sort(parts)
  local key = type_name .. ":" .. table.concat(parts, ",")
  self.by_key[key] = self.by_key[key] or { visits = 0, verdicts = {} }
  if state then self.by_state[state] = self.by_key[key] end
  return self.by_key[key]
end

--- The run's steps so far have brought this actor into the phase.
---@param phase phub.simulation.phase
---@param run phub.simulation.run
---@param type_name string
---@param name string
function Phases:visit(phase, run, type_name, name)
  phase.visits = phase.visits + 1
  local length = run.step_count
  if run.script.nodes or length >= MAX_WAY then return end
  local cost = run.has_edge and length + MAX_WAY or length -- errors after an edge value are only warnings
  if phase.way and phase.way.cost <= cost then return end
  if not phase.way then table.insert(self.reached, phase) end
  phase.way = { script = run.script, length = length, cost = cost, type = type_name, name = name }
end

--- The way into the rarest of a few random phases.
---@param random phub.testing.random
---@return phub.simulation.way?
function Phases:draw_way(random)
  local rarest
  for _ = 1, self.reached[1] and CONTESTANTS or 0 do
    local phase = random:pick(self.reached)
    if not rarest or phase.visits < rarest.visits then rarest = phase end
  end
  return rarest and rarest.way
end

---@param phase phub.simulation.phase
---@param action phub.simulation.action
---@param verdict string  "ok", "forbidden", or a refusal
function Phases.count(phase, action, verdict)
  local counts = phase.verdicts[action] or {}
  phase.verdicts[action] = counts
  counts[verdict] = (counts[verdict] or 0) + 1
end

--- Whether the call has ever succeeded in the phase; nil if it has hardly been tried there.
---@param phase phub.simulation.phase
---@param action phub.simulation.action
---@return boolean?
function Phases.has_succeeded(phase, action)
  local counts, tries = phase.verdicts[action] or {}, 0
  if counts.ok then return true end
  for _, count in pairs(counts) do tries = tries + count end
  if tries >= ENOUGH_TRIES then return false end
end

--- The chance in percent that a drawn call is made. Hard calls get more tries, and hopeless ones ever fewer.
---@param phase phub.simulation.phase
---@param action phub.simulation.action
---@return integer
function Phases.interest(phase, action)
  if not action.writes then return USUAL_PERCENT end
  local counts, tries, kinds = phase.verdicts[action] or {}, 0, 0
  for verdict, count in pairs(counts) do
    tries = tries + count
    if verdict ~= "forbidden" then kinds = kinds + 1 end
  end
  local has_hope = counts.ok or kinds > 1
  if has_hope then return USUAL_PERCENT * tries // (counts.ok or 1) end
  return 1 + 100 // (2 + tries)
end

return Phases
