-- `phub call` and `phub cast` for actors: ID METHOD [ARG...]. Only the node knows whether an id is that of an actor.
local value = require "phub.command.value"

local method = {}

local LATE_MS = 10000

--- The arguments of a method: JSON where a word is JSON, and otherwise text.
---@param words string[]
---@param needs_json? boolean
---@return any[]?
---@return string? problem
function method.values(words, needs_json)
  local values = {}
  for i, word in ipairs(words) do
    local parsed, problem = value.parse(word)
    if problem and (needs_json or word:find "^[[{]") then return nil, problem end
    values[i] = problem and word or parsed
  end
  return values
end

local function ask(given, node, options)
  local words = { table.unpack(given, 3) }
  local values, problem = method.values(words, given.value)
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
