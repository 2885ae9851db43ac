-- The node's side of what only `phub console` asks: the declared types, and the counters of all nodes.
local actor_limits = require "phub.actor.limits"
local application = require "phub.inspect.application"
local ask = require "phub.peer.ask"
local core = require "phub.core"
local metrics = require "phub.inspect.metrics"
local registry = require "phub.actor.base.registry"
local signature = require "phub.internal.signature"

local overview = {}

local ASK_MS = 1000
local INCARNATION = tostring(core.once_random()) -- the counters begin at 0 again when the node restarts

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
  return { at = core.now(), version = core.version, metrics = metrics.read(), methods = application.methods,
    limits = actor_limits.list(), incarnation = INCARNATION }
end

function QUESTIONS.counters()
  local answers, failed = ask.all({ "overview", "counters_here" }, ASK_MS)
  for name, err in pairs(failed) do answers[name] = { error = err.code } end
  return answers
end

--- Answers { "overview", name }.
---@param name "types"|"counters"|"counters_here"
---@return table
function overview.answer(name) return QUESTIONS[name]() end

return overview
