-- Finds values that are likely to fit a parameter: in earlier replies, in the actor's state, and in the source.
local json = require "phub.json"
local scripts = require "phub.app.testing.simulation.scripts"

local hints = {}

local RECENT_VALUES = 60
local MIN_ID_BYTES = 6
local MAX_DEPTH = 5

local function is_of_kind(value, kind) return type(value) == kind or math.type(value) == kind end

--- The value, or a reference if it may be a random id, which changes when a script shrinks.
---@param generator phub.simulation.generator
---@param value any
---@param type_name? string  if the value is the name of such an actor
---@return any
function hints.refer_to(generator, value, type_name)
  local record, rules = generator.run.record, generator.run.rules
  local is_fixed = #tostring(value) < MIN_ID_BYTES or rules.claims[value] or generator.model.is_fixed[value]
  if is_fixed then return value end
  local item = record.first_reply[value]
  if item then return { reply_of = item.reply_of, path = item.path } end
  if not type_name or rules.values[type_name] then return value end
  for number, name in ipairs(record.names[type_name] or {}) do
    if name == value then return { actor_of = type_name, number = number } end
  end
  return value
end

--- Favours a field with the parameter's name, and replies of the same actor.
---@param generator phub.simulation.generator
---@param kind string
---@param field string
---@param step phub.simulation.step
---@return any
function hints.from_reply(generator, kind, field, step)
  local values, candidates = generator.run.record.values, {}
  for i = math.max(#values - RECENT_VALUES, 1), #values do
    local item = values[i]
    if is_of_kind(item.value, kind) then
      local weight = item.path:sub(-#field - 1) == "." .. field and 5 or 1
      if item.name == step.name then weight = 4 * weight end
      for _ = 1, weight do table.insert(candidates, item.value) end
    end
  end
  return candidates[1] and hints.refer_to(generator, generator.random:pick(candidates))
end

--- The name of an actor, for a parameter that is named after its type.
---@param generator phub.simulation.generator
---@param field string
---@return any
function hints.from_actors(generator, field)
  local names = generator.run.record.names
  for _, type_name in ipairs(scripts.keys_of(names)) do
    if field:find(type_name, 1, true) then
      return hints.refer_to(generator, generator.random:pick(names[type_name]), type_name)
    end
  end
end

--- A word that the source compares with the parameter, or keeps in a table of a similar name.
---@param generator phub.simulation.generator
---@param field string
---@return string?
function hints.from_source(generator, field)
  local singular_or_plural, words = "%f[%a]" .. field:lower():gsub("y$", "") .. "[iesy]*%f[%A]", {}
  for _, passage in ipairs(field ~= "" and generator.model.survey.passages or {}) do
    if passage.head:find(singular_or_plural) then table.move(passage.words, 1, #passage.words, #words + 1, words) end
  end
  return words[1] and generator.random:pick(words)
end

-- A state may also hold what no client can send, such as math.huge or binary data.
local function fits(value, shape)
  if shape.kind ~= "record" then
    return is_of_kind(value, shape.kind == "name" and "string" or shape.kind) and json.encode(value) ~= nil
  end
  if type(value) ~= "table" then return false end
  local has_field = false
  for _, field in ipairs(shape.fields) do
    local is_omitted = field.is_optional and value[field.name] == nil
    if not (is_omitted or fits(value[field.name], field.shape)) then return false end
    has_field = has_field or not is_omitted
  end
  return has_field
end

--- A part of the called actor's state. Favours what lies under the name of the parameter or of the user.
---@param generator phub.simulation.generator
---@param shape phub.shape
---@param field string
---@param step phub.simulation.step
---@return any  a table belongs to the state
function hints.from_state(generator, shape, field, step)
  local others, favoured = {}, {}
  local function walk(value, is_favoured, depth)
    if depth > 0 and fits(value, shape) then return table.insert(is_favoured and favoured or others, value) end
    if type(value) ~= "table" or depth == MAX_DEPTH then return end
    for _, key in ipairs(scripts.keys_of(value)) do
      local is_data = depth > 0 and not generator.model.is_word[key]
      if is_data then walk(key, is_favoured, depth) end
      walk(value[key], is_favoured or key == step.user or tostring(key):find(field, 1, true), depth + 1)
    end
  end
  walk(generator.run.record.states[step.type .. ":" .. (step.name or "")], false, 0)
  if favoured[1] then return generator.random:pick(favoured) end
  return others[1] and generator.random:one_in(3) and generator.random:pick(others)
end

return hints
