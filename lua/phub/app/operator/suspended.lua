-- Lists the suspended children of all nodes, for `phub ps --suspended`. Lists travel in parts, so they may be long.
local ask = require "phub.peer.ask"
local core = require "phub.core"
local future = require "phub.future"
local stuck = require "phub.app.operator.stuck"

local suspended = {}

---@class phub.inspect.suspended
---@field hub string
---@field id string
---@field node string
---@field owner? string  of a task
---@field run string  its id
---@field attempts integer
---@field error string
---@field cause phub.cause

---@alias phub.inspect.suspended_filter { hub: string?, node: string?, cause: string? }  `cause` is a key

local ASK_MS = 5000

---@param say fun(list: phub.inspect.suspended[])
---@param filter phub.inspect.suspended_filter
---@return true
function suspended.here(say, filter)
  local list = {}
  for _, child in ipairs(stuck.children()) do
    local cause = child.cause
    local is_in_hub = child.hub == (filter.hub or child.hub)
    if cause and is_in_hub and cause.key == (filter.cause or cause.key) then
      table.insert(list, { hub = child.hub, id = child.id, node = core.node_self(), owner = child.owner,
        run = child.run, attempts = child.attempts, error = cause.error, cause = cause })
    end
  end
  if list[1] then say(list) end
  return true
end

---@param say fun(list: phub.inspect.suspended[])
---@param filter phub.inspect.suspended_filter
---@return { silent: string[] }  the nodes whose children are missing
function suspended.all(say, filter)
  local names = filter.node and { filter.node } or { core.node_self(), table.unpack(core.node_list()) }
  local function list_node(name)
    if name == core.node_self() then return suspended.here(say, filter) end
    return ask.node(name, { "suspended_here", filter }, ASK_MS, say)
  end
  local results, silent = {}, {}
  for i, name in ipairs(names) do
    results[i] = future.new()
    core.spawn(function() results[i]:resolve(select(2, pcall(list_node, name)) == true) end)
  end
  for i, name in ipairs(names) do
    if not results[i]:await(math.huge) then table.insert(silent, name) end
  end
  return { silent = silent }
end

return suspended
