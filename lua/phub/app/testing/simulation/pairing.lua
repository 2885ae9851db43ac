-- Finds two calls that would each succeed now and touch the same actors. Random overlaps seldom have such a pair.

---@class phub.simulation.candidate
---@field action phub.simulation.action
---@field step phub.simulation.step

---@class phub.simulation.pairing
---@field reached table<phub.simulation.action, table<string, true>>  the types of the other actors that it has touched
---@field tries table<string, integer>  by the two methods, and whether they reach each other
local Pairing = {}
Pairing.__index = Pairing

local MAX_DEPTH = 5
local FREE_TRIES = 3 -- of a pair of methods, before it is chosen less often
local MAX_GAP_MS = 5 -- about the time in which a call wakes its actor, and a cast from there arrives

---@return phub.simulation.pairing
function Pairing.new() return setmetatable({ reached = {}, tries = {} }, Pairing) end

--- Records that the action has run a method of another actor, of this type.
---@param action phub.simulation.action
---@param type_name string
function Pairing:learn(action, type_name)
  self.reached[action] = self.reached[action] or {}
  self.reached[action][type_name] = true
end

---@param value any
---@param texts table<string, true>
---@param depth integer
local function collect_texts(value, texts, depth)
  if type(value) ~= "table" then
    if value ~= nil then texts[tostring(value)] = true end
  elseif depth < MAX_DEPTH then
    for key, inner in pairs(value) do
      collect_texts(key, texts, depth + 1)
      collect_texts(inner, texts, depth + 1)
    end
  end
end

--- The keys and the values inside, as texts.
---@param value any
---@return table<string, true>
function Pairing.texts_in(value)
  local texts = {}
  collect_texts(value, texts, 0)
  return texts
end

--- The actors that a call will probably touch: the called one, and others that the call or its actor's state names.
--- Only types that the method has reached before count. The only actor of such a type needs no naming.
---@param self phub.simulation.pairing
---@param record phub.simulation.record
---@param candidate phub.simulation.candidate
---@return table<string, true>  by actor id
---@return string  the id of the called one
local function likely_actors(self, record, candidate)
  local step = record:resolve(candidate.step)
  local target = step.type .. ":" .. step.name
  local is_named = Pairing.texts_in(record.states[target])
  for _, field in ipairs { "name", "user", "args" } do collect_texts(step[field], is_named, 0) end
  local actors = { [target] = true }
  for type_name in pairs(self.reached[candidate.action] or {}) do
    local names = record.names[type_name] or {}
    for _, name in ipairs(names) do
      if is_named[name] or #names == 1 then actors[type_name .. ":" .. name] = true end
    end
  end
  return actors, target
end

---@param first table<string, true>
---@param second table<string, true>
---@return boolean
local function has_common(first, second)
  for id in pairs(first) do
    if second[id] then return true end
  end
  return false
end

--- The two candidates with a common actor whose methods have been paired least often. Frequent pairs get ever fewer
--- tries. Calls that each reach the other's actor come first, and mostly begin together, as a cycle needs.
---@param record phub.simulation.record
---@param candidates phub.simulation.candidate[]
---@param random phub.testing.random
---@return phub.simulation.step?  with its overlap
---@return phub.simulation.step?
function Pairing:choose(record, candidates, random)
  local actors, targets = {}, {}
  for i, candidate in ipairs(candidates) do actors[i], targets[i] = likely_actors(self, record, candidate) end
  local best = { rank = math.huge }
  for i, first in ipairs(candidates) do
    for j, second in ipairs(candidates) do
      local a, b = first.step, second.step
      local is_mutual = targets[i] ~= targets[j] and actors[i][targets[j]] and actors[j][targets[i]]
      if i ~= j and has_common(actors[i], actors[j]) then
        local key = table.concat({ a.type, a.method, b.type, b.method, is_mutual and "mutual" or "" }, " ")
        local rank = (self.tries[key] or 0) - (is_mutual and FREE_TRIES or 0)
        if rank < best.rank then best = { a, b, key = key, rank = rank, is_mutual = is_mutual } end
      end
    end
  end
  if not (best.key and random:one_in(1 + math.max(best.rank, 0) // FREE_TRIES)) then return nil end
  self.tries[best.key] = (self.tries[best.key] or 0) + 1
  local is_simultaneous = random:between(1, 4) <= (best.is_mutual and 3 or 1)
  best[1].overlap = is_simultaneous and 0 or random:between(1, MAX_GAP_MS)
  return best[1], best[2]
end

return Pairing
