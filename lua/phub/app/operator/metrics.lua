-- What the actors of this node do, in numbers, for the metrics and the console.
local actor_names = require "phub.internal.actor_names"
local histograms = require "phub.inspect.histograms"
local in_use = require "phub.app.in_use"
local sorted_keys = require "phub.internal.sorted_keys"
local stuck = require "phub.app.operator.stuck"
local tasks = require "phub.app.operator.tasks"

local metrics = {
  ---@type phub.inspect.method[]  those that have run on this node
  methods = {},
}

---@class phub.inspect.method
---@field type string
---@field method string
---@field outcomes table<phub.actor.call_outcome, integer>
---@field durations phub.histogram

---@class phub.inspect.actor_type
---@field suspended integer  actors
---@field tasks integer  and items of maps, also those that wait or are suspended

--- Name, type and meaning of each number of `add_totals`.
metrics.TOTALS = {
  { "suspended_children", "gauge",
    "Children of this node with exactly_once whose callback has failed and is retried." },
  { "failing_casts", "gauge", "Casts of this node's children with exactly_once that have failed and are retried." },
  { "oldest_callback_seconds", "gauge",
    "Age of the oldest running method of an actor, or callback with exactly_once or a key, on this node." },
  { "tasks", "gauge", "Tasks of actors, and items of their maps, that are under way on this node." },
  { "waiting_tasks", "gauge", "Those of them that sleep, or wait for a map, a permit or a retry." },
}

--- Adds the counters of a method. Both names come from the program, never from a request.
---@param type_name string
---@param method string
---@return phub.inspect.method
function metrics.add_method(type_name, method)
  local counters = { type = type_name, method = method, durations = histograms.new(),
    outcomes = { ok = 0, refused = 0, failed = 0, suspended = 0 } }
  table.insert(metrics.methods, counters)
  return counters
end

--- By the name of each declared type.
---@return table<string, phub.inspect.actor_type>
local function count_by_type()
  local types = {}
  for _, def in ipairs(in_use.list_actor_types()) do types[def.name] = { suspended = 0, tasks = 0 } end
  local function add(id, field)
    local counts = types[id:match "^[^:]*"]
    if counts then counts[field] = counts[field] + 1 end
  end
  for _, child in ipairs(stuck.children()) do
    if child.suspended and child.hub == actor_names.HUB then add(child.id, "suspended") end
  end
  for _, task in ipairs(tasks.of_this_node()) do add(task.owner, "tasks") end
  return types
end

---@param values table<string, number>
function metrics.add_totals(values)
  values.suspended_children, values.failing_casts = stuck.count()
  local oldest = stuck.running()[1]
  values.oldest_callback_seconds = oldest and oldest.ms / 1000 or 0
  local counts = tasks.count_here()
  values.tasks, values.waiting_tasks = counts.running + counts.waiting + counts.suspended, counts.waiting
end

---@param lines string[]
function metrics.write(lines)
  local types = count_by_type()
  if not next(types) then return end
  local prometheus = require "phub.inspect.prometheus" -- the caller, which phub.metrics does not need
  local add_histogram, family, label = prometheus.add_histogram, prometheus.family, prometheus.label
  local function for_types(name, help, field)
    local add = family(lines, name, "gauge", help)
    for _, type_name in ipairs(sorted_keys(types)) do add(types[type_name][field], label("type", type_name)) end
  end
  for_types("actor_suspended", "Actors of this node whose method has failed after an effect.", "suspended")
  for_types("actor_tasks", "Tasks of actors, and items of their maps, that are under way on this node.", "tasks")
  local function labels(method) return label("type", method.type) .. "," .. label("method", method.method) end
  local add = family(lines, "actor_methods_total", "counter", "Methods, readers and tasks that have ended here.")
  for _, method in ipairs(metrics.methods) do
    for _, outcome in ipairs(sorted_keys(method.outcomes)) do
      add(method.outcomes[outcome], labels(method) .. "," .. label("outcome", outcome))
    end
  end
  add = family(lines, "actor_method_duration_seconds", "histogram", "Time from the begin of a method until its end.")
  for _, method in ipairs(metrics.methods) do add_histogram(add, labels(method), method.durations) end
end

return metrics
