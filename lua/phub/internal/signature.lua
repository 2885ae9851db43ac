-- The signature of a public method, such as "amount: integer, note: string? -> integer", and the check of a request's
-- arguments.
local shapes = require "phub.internal.shapes"

local signature = {}

---@class phub.gateway.signature : phub.shape.fields  the parameters
---@field result? phub.shape.slot

local SHOWN_BYTES = 40

local function decline() end

-- A valid scalar takes one call. Lists, records and wrong values are left to shapes.convert.
local CONVERTERS = setmetatable({}, { __index = function() return decline end })
for kind, convert in pairs(shapes.SCALARS) do CONVERTERS[kind] = convert end

---@param parser phub.shape.parser
---@return phub.gateway.signature
local function read_signature(parser)
  local params = { names = {} }
  local is_empty = not parser.text:find "%S" or parser.text:find "^%s*%->"
  if not is_empty then
    repeat parser:read_field(params, "parameter") until not parser:accept ","
  end
  if parser:accept "%->" then params.result = parser:read_slot "the result" end
  return params
end

---@param text any
---@return phub.gateway.signature?
---@return string? problem
function signature.parse(text)
  if type(text) ~= "string" then return nil, 'a signature expected, such as "amount: integer", or "" for none' end
  return shapes.parse(text, read_signature)
end

--- A method with its parameters, such as "deposit(amount: integer)".
---@param method string
---@param text string  a valid signature
---@return string
function signature.describe(method, text) return ("%s(%s)"):format(method, (text:gsub("%s*%->.*", ""))) end

--- Parses the option `view_type`. Every view may be nil.
---@param text string
---@return phub.shape.slot?
---@return string? problem
function signature.parse_view(text)
  local slot, problem = shapes.parse(text, function(parser) return parser:read_slot "the view" end)
  if slot then slot.is_optional = true end
  return slot, problem
end

--- Appends named arguments to a list, in the order of the parameters. `list.n` becomes the index of the last that is given.
---@param params phub.gateway.signature
---@param named table<string, any>
---@param list { n: integer, [integer]: any }
---@return string? problem
function signature.append(params, named, list)
  for name in next, named do
    if not params.names[name] then
      return #name <= SHOWN_BYTES and "unknown argument " .. name or "an argument is unknown"
    end
  end
  local offset = list.n
  for i = 1, #params do
    local param = params[i]
    local given = named[param.name]
    if given ~= nil then
      local argument = CONVERTERS[param.type](given)
      if argument == nil then
        local problem
        argument, problem = shapes.convert(param.shape, given)
        if problem then return "argument " .. param.name .. problem end
      end
      list.n = offset + i
      list[offset + i] = argument
    elseif not param.is_optional then
      return ("argument %s is missing"):format(param.name)
    end
  end
end

--- Turns named arguments into a list, in the order of the parameters.
---@param params phub.gateway.signature
---@param named table<string, any>
---@return { n: integer, [integer]: any }?
---@return string? problem
function signature.bind(params, named)
  local args = { n = 0 }
  local problem = signature.append(params, named, args)
  if problem then return nil, problem end
  args.n = #params
  return args
end

return signature
