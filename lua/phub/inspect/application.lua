-- What the actors and gateways of this node do, in numbers, for the metrics and the console.
local catalog = require "phub.find.catalog"
local histograms = require "phub.inspect.histograms"
local stuck = require "phub.inspect.stuck"
local tasks = require "phub.inspect.tasks"

local application = {
  ---@type phub.inspect.method[]  those that have run on this node
  methods = {},
  --- The gateway replaces this function.
  ---@type fun(): integer
  connection_bytes = function() return 0 end,
  --- Likewise.
  ---@type fun(): phub.problem.finding[]
  find_full_gateways = function() return {} end,
}

---@class phub.inspect.method
---@field type string
---@field method string
---@field outcomes table<phub.actor.call_outcome, integer>
---@field durations phub.histogram

---@class phub.inspect.actor_type
---@field suspended integer  actors
---@field tasks integer  and items of maps, also those that wait or are suspended

--- Adds the counters of a method. Both names come from the program, never from a request.
---@param type_name string
---@param method string
---@return phub.inspect.method
function application.add_method(type_name, method)
  local counters = { type = type_name, method = method, durations = histograms.new(),
    outcomes = { ok = 0, refused = 0, failed = 0, suspended = 0 } }
  table.insert(application.methods, counters)
  return counters
end

--- By the name of each declared type.
---@return table<string, phub.inspect.actor_type>
function application.types()
  local types = {}
  for _, def in ipairs(catalog.types()) do types[def.name] = { suspended = 0, tasks = 0 } end
  local function add(id, field)
    local counts = types[id:match "^[^:]*"]
    if counts then counts[field] = counts[field] + 1 end
  end
  for _, child in ipairs(stuck.children()) do
    if child.suspended and child.hub == catalog.HUB then add(child.id, "suspended") end
  end
  for _, task in ipairs(tasks.of_this_node()) do add(task.owner, "tasks") end
  return types
end

return application
