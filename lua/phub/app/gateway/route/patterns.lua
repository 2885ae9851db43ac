-- The routes that the program has declared, and the search for the route of a request.
local mistakes = require "phub.app.actor.base.mistakes"
local registry = require "phub.app.actor.base.registry"

local patterns = {}

---@class phub.gateway.route
---@field pattern string
---@field handler phub.gateway.handler
---@field params table<integer, string>  names by the position of their segment
---@field place string  where the route was declared
---@field upgrade? fun(request: any, path: string[], config: any): phub.gateway.response  answers for gateway.socket

---@class phub.gateway.route_node  of a tree with one level for each segment
---@field literals table<string, phub.gateway.route_node>
---@field param? phub.gateway.route_node
---@field routes table<string, phub.gateway.route>  by method

local METHODS = { "GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS" }
local IS_METHOD = {}
for _, method in ipairs(METHODS) do IS_METHOD[method] = true end

---@return phub.gateway.route_node
local function new_node() return { literals = {}, routes = {} } end

local root = new_node()
local by_first_segment = {} ---@type table<string, phub.gateway.route>
local count = 0

-- ---- declaring -----------------------------------------------------------------------------------

---@param pattern string
---@return string method
---@return (string|false)[] segments  false for a parameter
---@return table<integer, string> params
local function parse(pattern)
  local function refuse(problem) mistakes.raise("the route %q %s", pattern, problem) end
  local method, path = pattern:match "^%s*(%a+)%s+(/%S*)%s*$"
  if not (method and utf8.len(path)) then refuse 'must be a method and a path, such as "POST /hooks/{name}"' end
  if not IS_METHOD[method:upper()] then refuse("needs one of the methods " .. table.concat(METHODS, ", ")) end
  if path:find "^/_" then refuse "begins with _, which is reserved for the gateway" end
  local segments, params, is_taken = {}, {}, {}
  for segment in path:gmatch "/([^/]*)" do
    local name = segment:match "^{([%a_][%w_]*)}$"
    if is_taken[name] then refuse(("has the parameter {%s} twice"):format(name)) end
    if not name and segment:find "[{}?#%%*]" or segment:find "^:" then
      refuse(("has the segment %s: write plain text without escapes or a query, or {name}"):format(segment))
    end
    segments[#segments + 1] = not name and segment
    if name then params[#segments], is_taken[name] = name, true end
  end
  return method:upper(), segments, params
end

--- Raises if the pattern is malformed, or matches the same requests as an earlier one.
---@param pattern string
---@param handler phub.gateway.handler
---@return phub.gateway.route
function patterns.add(pattern, handler)
  local method, segments, params = parse(pattern)
  local node = root
  for _, segment in ipairs(segments) do
    local child = segment and node.literals[segment] or not segment and node.param or new_node()
    if segment then node.literals[segment] = child else node.param = child end
    node = child
  end
  local earlier = node.routes[method]
  if earlier then mistakes.raise("the route %q repeats the route %q", pattern, earlier.pattern) end
  local route = {
    pattern = method .. " " .. pattern:match "/%S*", handler = handler, params = params, place = mistakes.place(),
  }
  node.routes[method], count = route, count + 1
  if segments[1] then by_first_segment[segments[1]] = route end
  return route
end

---@return boolean
function patterns.exist() return count > 0 end

--- Describes a route that an actor type hides, if there is one. Types may be declared after routes.
---@return string?
function patterns.conflict()
  for _, def in ipairs(registry.all()) do
    local route = by_first_segment[def.name]
    if route then
      return ("%sthe route %q begins with the name of an actor type: choose another path"):format(
        route.place, route.pattern)
    end
  end
end

-- ---- searching -----------------------------------------------------------------------------------

--- From left to right, a literal segment comes before a parameter.
---@param node phub.gateway.route_node?
---@param method string
---@param path string[]
---@param at integer
---@return phub.gateway.route?
local function search(node, method, path, at)
  if not node then return nil end
  local segment = path[at]
  if not segment then return node.routes[method] or method == "HEAD" and node.routes.GET or nil end
  return search(node.literals[segment], method, path, at + 1)
    or segment ~= "" and search(node.param, method, path, at + 1) or nil
end

--- The paths of actor types and of the gateway have no routes, whatever a parameter would match.
---@param method string
---@param path string[]
---@return phub.gateway.route?
function patterns.find(method, path)
  if count == 0 or registry.get(path[1]) or path[1]:find "^_" then return nil end
  return search(root, method, path, 1)
end

--- The methods for which this path has a route, separated by commas; nil if there is none.
---@param path string[]
---@return string?
function patterns.methods_of(path)
  local found = {}
  for _, method in ipairs(METHODS) do found[#found + 1] = patterns.find(method, path) and method or nil end
  return found[1] and table.concat(found, ", ")
end

return patterns
