-- actor.limit: the limits that this node has declared, and their metrics.
local limits = require "phub.app.limits"
local mistakes = require "phub.app.actor.base.mistakes"
local permits = require "phub.app.limits.permits"
local prometheus = require "phub.inspect.prometheus"
local registry = require "phub.app.actor.base.registry"
local schema = require "phub.internal.schema"

local actor_limits = {}

local DEFAULT_PER_MS, MAX_PER_MS = 1000, 24 * 3600 * 1000
local RULES = { rate = schema.number(0, 1e9), per = schema.number(0, MAX_PER_MS), concurrent = schema.integer(1) }

local declared = {} ---@type table<string, phub.limit>

---@class phub.actor.limit_options
---@field rate? number  how many requests may begin in `per`
---@field per? number  ms, default 1000
---@field concurrent? integer  how many may be under way

---@param name string
---@param options phub.actor.limit_options
---@return phub.limit
function actor_limits.declare(name, options)
  local wanted = schema.string(registry.MAX_NAME)(name)
  if wanted then mistakes.raise("actor.limit: the name must be %s, got %s", wanted, schema.describe(name)) end
  mistakes.check_options("actor.limit", options, RULES)
  if options.per and not options.rate then mistakes.raise "actor.limit: the option per needs a rate" end
  if not (options.rate or options.concurrent) then mistakes.raise "actor.limit: give rate, concurrent or both" end
  local interval = (options.per or DEFAULT_PER_MS) / (options.rate or math.huge)
  local concurrent = options.concurrent or math.huge
  local limit = declared[name] or limits.new(registry.HUB, name, interval, concurrent)
  if limit.def.interval ~= interval or limit.def.concurrent ~= concurrent then
    mistakes.raise("actor.limit: the limit %s is already declared with other numbers", name)
  end
  declared[name] = limit
  return limit
end

--- The declared limits, with the requests of this node that wait for them.
---@return { name: string, interval: number, concurrent: number, waiting: integer, longest_ms: number }[]
function actor_limits.list()
  local list = {}
  for i, name in ipairs(prometheus.sorted_keys(declared)) do
    local def = declared[name].def
    local count, ms = permits.count_waiting(def)
    list[i] = { name = name, interval = def.interval, concurrent = def.concurrent, waiting = count, longest_ms = ms }
  end
  return list
end

prometheus.add_section(function(lines)
  local names, longest = prometheus.sorted_keys(declared), {}
  local add = prometheus.family(lines, "limit_waiting_requests", "gauge",
    "Requests and steps of this node that wait for a permit.")
  for _, name in ipairs(names) do
    local count, ms = permits.count_waiting(declared[name].def)
    longest[name] = ms / 1000
    add(count, prometheus.label("limit", name))
  end
  add = prometheus.family(lines, "limit_longest_wait_seconds", "gauge", "How long the oldest of them has waited.")
  for _, name in ipairs(names) do add(longest[name], prometheus.label("limit", name)) end
end)

return actor_limits
