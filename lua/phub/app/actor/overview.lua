-- The node's side of what only `phub console` asks: the declared types, and the counters of all nodes.
local actor_limits = require "phub.app.actor.limits"
local metrics = require "phub.app.operator.metrics"
local node_overview = require "phub.inspect.overview"
local registry = require "phub.app.actor.base.registry"
local signature = require "phub.internal.signature"

local overview = {}

---@class phub.actor.overview.method
---@field name string
---@field params? { name: string, type: string, is_optional: boolean }[]  of a public method

---@param params phub.gateway.signature
---@return table[]
local function describe(params)
  local list = {}
  for i, param in ipairs(params) do
    list[i] = { name = param.name, type = param.type, is_optional = param.is_optional }
  end
  return list
end

---@param def phub.actor.definition
---@return phub.actor.overview.method[]
local function methods_of(def)
  local methods = {}
  for name in pairs(def.methods) do
    local params = def.public and signature.parse(def.public[name])
    table.insert(methods, { name = name, params = params and describe(params) })
  end
  table.sort(methods, function(a, b) return a.name < b.name end)
  return methods
end

local QUESTIONS = {}

function QUESTIONS.types()
  local types = {}
  for i, def in ipairs(registry.all()) do types[i] = { name = def.name, methods = methods_of(def) } end
  return types
end

function QUESTIONS.counters_here()
  local counters = node_overview.counters_here()
  counters.methods = metrics.methods
  counters.limits = actor_limits.list()
  return counters
end

QUESTIONS.counters = node_overview.counters

--- Answers { "overview", name }.
---@param name "types"|"counters"|"counters_here"
---@return table
function overview.answer(name) return QUESTIONS[name]() end

return overview
