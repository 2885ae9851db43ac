-- Draws the arguments of a request from its signature.
local hints = require "phub.app.testing.simulation.hints"
local scripts = require "phub.app.testing.simulation.scripts"

local arguments = {}

local USUAL = { integer = { 1, 1, 2, 2, 3, 5, 10, 50, 100 }, number = { 1, 2, 2.5, 10, 100 } }
local EDGES = { -- the first of each kind is drawn most often
  integer = { 0, -1, -100, 1 << 31, 1 << 53, math.maxinteger, math.mininteger },
  number = { 0, -1, 0.1, 1e-9, 1e308, -1e308 },
  string = {
    "", " ", "Ann", "a/b c", "50%", "(", "1", ("x"):rep(255), ("x"):rep(300), ("é"):rep(30), "x" .. ("é"):rep(150),
    ("語"):rep(60),
  },
}
local LENGTHS = { 0, 1, 1, 1, 2, 3 }

---@type table<any, true>
arguments.IS_EDGE = {}
for _, edges in pairs(EDGES) do
  for _, value in ipairs(edges) do arguments.IS_EDGE[value] = true end
end

--- Visits each scalar in a step's arguments, with the name of its field. References are skipped.
---@param step phub.simulation.step
---@param visit fun(value: any, field: string, container: table, key: any, path: string): any
function arguments.each(step, visit)
  scripts.each_scalar(step.args, function(value, path, container, key)
    if container.reply_of or container.actor_of then return end
    visit(value, path:match "([%a_][%w_]*)[.%d]*$" or "", container, key, path)
  end)
end

---@param step phub.simulation.step
---@param field string
---@return string
function arguments.key_of(step, field) return ("%s.%s.%s"):format(step.type, step.method, field) end

--- The values to which the rules restrict a field.
---@param rules phub.simulation.rules
---@param step phub.simulation.step
---@param field string
---@return any[]?
function arguments.given(rules, step, field)
  return rules.values[arguments.key_of(step, field)] or rules.values[field]
end

--- True if the rules have given the value, as a user or as a part of a parameter.
---@param rules phub.simulation.rules
---@param step phub.simulation.step
---@param value any
---@param path string
---@return boolean
function arguments.is_given(rules, step, value, path)
  for field in path:gmatch "[^.]+" do
    if arguments.given(rules, step, field) then return true end
  end
  return rules.claims[value] ~= nil
end

--- True if the step has an edge value that the rules have not given.
---@param step phub.simulation.step
---@param rules phub.simulation.rules
---@return boolean
function arguments.has_edge(step, rules)
  local is_found = false
  arguments.each(step, function(value, _, _, key, path)
    local is_edge_key = arguments.IS_EDGE[key] and not arguments.is_given(rules, step, key, path)
    local is_edge = arguments.IS_EDGE[value] and not arguments.is_given(rules, step, value, path)
    is_found = is_found or is_edge or is_edge_key or false
  end)
  return is_found
end

local function draw_hint(generator, kind, field, step)
  local random, is_string = generator.random, kind == "string"
  return is_string and random:one_in(2) and hints.from_actors(generator, field)
    or is_string and random:one_in(2) and hints.from_source(generator, field)
    or random:one_in(2) and hints.from_reply(generator, kind, field, step)
end

local function draw_scalar(generator, kind, field, step)
  local random, model = generator.random, generator.model
  local is_string = kind == "string"
  if kind == "boolean" then return random:one_in(2) end
  if generator.has.edges and random:one_in(is_string and 4 or 3) then
    return random:one_in(6) and EDGES[kind][1] or random:pick(EDGES[kind])
  end
  if generator.has.new_texts and is_string and random:one_in(2) then return "text" .. step.id end
  local hint = draw_hint(generator, kind, field, step)
  if hint then return hint end
  local accepted = model.accepted[arguments.key_of(step, field)]
  local is_selective = accepted and not accepted.has_user
  if is_selective and random:one_in(2) then return random:pick(accepted) end
  if random:one_in(accepted and not is_selective and 8 or 3) then
    return random:pick(is_string and model.survey.words or model.survey.numbers)
  end
  return random:pick(USUAL[kind] or generator.names)
end

--- The argument for a part of a state: only the declared fields, and the rules' values where they give some.
local function argument_for(generator, held, shape, step)
  if shape.kind ~= "record" then return type(held) == "string" and hints.refer_to(generator, held) or held end
  local record = {}
  for _, field in ipairs(shape.fields) do
    local given, value = arguments.given(generator.run.rules, step, field.name), held[field.name]
    if given then
      record[field.name] = generator.random:pick(given)
    elseif value ~= nil then
      record[field.name] = argument_for(generator, value, field.shape, step)
    end
  end
  return record
end

local function draw_value(generator, shape, field, step)
  local random, kind = generator.random, shape.kind
  local given = arguments.given(generator.run.rules, step, field)
  local are_elements = given and shape.element and type(given[1]) ~= "table"
  if given and not are_elements then return random:pick(given) end
  local held = generator.has.states and random:one_in(2) and hints.from_state(generator, shape, field, step)
  local is_usable = held and (generator.has.edges or not arguments.IS_EDGE[held])
  if is_usable then return argument_for(generator, held, shape, step) end
  if kind == "record" then return arguments.draw(generator, shape.fields, step) end
  if kind == "any" then kind = random:pick { "string", "integer", "boolean" } end
  if not shape.element then return draw_scalar(generator, kind == "name" and "string" or kind, field, step) end
  local items = {}
  for i = 1, random:pick(LENGTHS) do
    local key = kind == "map" and generator.run.record:resolve(draw_scalar(generator, "string", "", step)) or i
    items[key] = draw_value(generator, shape.element, field, step)
  end
  return items
end

---@param generator phub.simulation.generator
---@param fields phub.shape.fields
---@param step phub.simulation.step
---@return table<string, any>
function arguments.draw(generator, fields, step)
  local record = {}
  for _, field in ipairs(fields) do
    local is_omitted = field.is_optional and generator.random:one_in(3)
    if not is_omitted then record[field.name] = draw_value(generator, field.shape, field.name, step) end
  end
  return record
end

return arguments
