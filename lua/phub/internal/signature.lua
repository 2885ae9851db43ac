-- The parameters of a public method, such as "amount: integer, note: string?", and the check of a request's arguments.
local signature = {}

---@class phub.gateway.param
---@field name string
---@field type "string"|"integer"|"number"|"boolean"|"any"
---@field is_optional boolean

---@class phub.gateway.signature
---@field [integer] phub.gateway.param
---@field names table<string, true>

local EXACT = 2 ^ 53 -- a larger float may be the rounded form of another integer
local SHOWN_BYTES = 40

-- Each returns the argument as the method gets it, or nil.
---@type table<string, fun(value: any): any>
local TYPES = {
  string = function(value) return type(value) == "string" and value or nil end,
  integer = function(value)
    if math.type(value) == "integer" then return value end
    return math.type(value) == "float" and math.abs(value) < EXACT and math.tointeger(value) or nil
  end,
  number = function(value) return type(value) == "number" and value or nil end,
  boolean = function(value)
    if type(value) == "boolean" then return value end
  end,
  any = function(value) return value end,
}

---@param text any
---@return phub.gateway.signature?
---@return string? problem
function signature.parse(text)
  if type(text) ~= "string" then return nil, 'a signature expected, such as "amount: integer", or "" for none' end
  local params = { names = {} }
  if not text:find "%S" then return params end
  for part in (text .. ","):gmatch "([^,]*)," do
    local name, early, kind, late = part:match "^%s*([A-Za-z_][A-Za-z0-9_]*)%s*(%??)%s*:%s*(%w+)%s*(%??)%s*$"
    if not name then return nil, ('"NAME: TYPE" expected, got %q'):format(part) end
    if not TYPES[kind] then
      return nil, ("%s has the type %s: string, integer, number, boolean or any expected"):format(name, kind)
    end
    if params.names[name] then return nil, ("the parameter %s is listed twice"):format(name) end
    params.names[name] = true
    params[#params + 1] = { name = name, type = kind, is_optional = early == "?" or late == "?" }
  end
  return params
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
      local argument = TYPES[param.type](given)
      if argument == nil then return ("argument %s: %s expected"):format(param.name, param.type) end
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
