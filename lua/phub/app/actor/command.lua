-- The node's side of `phub call` and `phub cast` for actors.
local calls = require "phub.app.actor.calls"
local core = require "phub.core"
local mistakes = require "phub.app.actor.base.mistakes"
local once = require "phub.app.once"
local registry = require "phub.app.actor.base.registry"
local shapes = require "phub.internal.shapes"
local signature = require "phub.internal.signature"

local command = {}

---@class phub.actor.command.call
---@field id string
---@field hub? string
---@field method string
---@field values any[]  the arguments: JSON where a word is JSON, and otherwise text
---@field words? string[]  the arguments as they were typed, unless all have to be JSON
---@field options phub.actor.call_options

-- The signature of a public method says which words are text, and keeps a slip from suspending the actor.
local function arguments_of(def, call)
  local params = def.public and signature.parse(def.public[call.method])
  if not params then return table.pack(table.unpack(call.values)) end
  if #call.values > #params then return nil, "too many arguments" end
  local named = {}
  for i, param in ipairs(params) do
    named[param.name] = (shapes.IS_TEXT[param.type] and call.words or call.values)[i]
  end
  return signature.bind(params, named)
end

--- Checks the method, and returns its arguments.
---@param def phub.actor.definition
---@param call phub.actor.command.call
---@return table?
---@return phub.error?
function command.arguments(def, call)
  if not def.methods[call.method] then
    return nil, core.error("invalid_argument", mistakes.no_method(def, call.method))
  end
  local args, problem = arguments_of(def, call)
  if not args then
    local method = signature.describe(call.method, def.public[call.method])
    return nil, core.error("invalid_argument", ("%s: %s"):format(method, problem))
  end
  return args
end

--- The method's result at index 1, or false if the id is not that of an actor.
---@param call phub.actor.command.call
---@return table|false|nil
---@return phub.error?
function command.call(call)
  local def, name = registry.parse_id(call.id)
  if not def or call.hub and call.hub ~= registry.HUB then return false end
  local args, problem = command.arguments(def, call)
  if not args then return nil, problem end
  local _ <close> = once.enter_origin "command"
  local result, err = calls.invoke(def, name, call.method, args, call.options)
  if err then return nil, err end
  return { result }
end

return command
