-- `phub call` and `phub cast` for actors: ID METHOD [ARG...]. Only the node knows whether an id is that of an actor.
local shapes = require "phub.internal.shapes"
local value = require "phub.command.base.value"

local method = {}

local LATE_MS = 10000

--- The arguments of a method: JSON where a word is JSON, and otherwise text.
---@param words string[]
---@return any[]
function method.values(words)
  local values = {}
  for i, word in ipairs(words) do
    local parsed, problem = value.parse(word)
    values[i] = problem and word or parsed
  end
  return values
end

---@param list? { name: string }[]
---@param name? string
---@return table  empty if there is no such item
local function find_named(list, name)
  for _, item in ipairs(list or {}) do
    if item.name == name then return item end
  end
  return {}
end

--- Refuses a word that begins like a table and is no JSON, unless the method's signature says that it is text.
---@param node phub.command.link
---@param type_name? string
---@param name string  of the method
---@param words string[]
---@return string? problem
function method.check_words(node, type_name, name, words)
  for i, word in ipairs(words) do
    local problem = word:find "^[[{]" and select(2, value.parse(word))
    if problem then
      local methods = find_named(node:ask { "overview", "types" }, type_name).methods
      local param = (find_named(methods, name).params or {})[i]
      if not (param and shapes.IS_TEXT[param.type]) then return problem end
    end
  end
end

local function values_of(given, node, words)
  if given.value then return value.all(words, 1, true) end
  local problem = method.check_words(node, given[1]:match "^([^:]*):", given[2], words)
  if problem then return nil, problem end
  return method.values(words)
end

local function ask(given, node, options)
  local words = { table.unpack(given, 3) }
  local values, problem = values_of(given, node, words)
  if not values then return nil, problem end
  local answer, err = node:ask({ "call_actor", { id = given[1], hub = given.hub, method = given[2], values = values,
    words = not given.value and words or nil, options = options } }, (options.timeout or 0) + LATE_MS)
  if err and err.code == "not_supported" then return false end
  return answer, err
end

---@param given table  the command line
---@param node phub.command.link
---@param options phub.actor.call_options
---@return any answer  a table with the result at index 1; false if the id is not that of an actor
---@return any err  a string if the command line is wrong
function method.send(given, node, options)
  local answer, err = ask(given, node, options)
  if answer ~= false or not given[3] then return answer, err end
  return nil, ("too many arguments: %s is not TYPE:NAME for an actor type of this node"):format(given[1])
end

return method
