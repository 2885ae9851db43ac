-- The application layer's part of test clusters. Each node loads this file too, so large modules wait for their use.
local cluster_options = require "phub.app.testing.options"
local errors = require "phub.testing.errors"
local methods = require "phub.app.testing.methods"

-- ---- in the test -----------------------------------------------------------------------------------------------------

---@param cluster table  a phub.testing.cluster, with its private fields
local function open(cluster)
  local options = cluster.options
  if not options.actors then return end
  cluster.actors = require "phub.app.testing.actors".new(options.actors, options.nodes, options.real)
  if options.backup then cluster.actors:restore(options.backup, options.nodes) end
  options.backup = nil -- it may be large
end

---@param node table
local function before_start(node)
  local cluster = node.cluster
  if cluster.options.http then cluster.world:call(node.number, "intercept_http") end
  if cluster.options.sql then cluster.world:call(node.number, "intercept_sql") end
  if cluster.options.rehearse then cluster.world:call(node.number, "rehearse") end
end

---@param node table
local function after_setup(node)
  local actors = node.cluster.actors
  if actors then actors:start(node) end
end

local function check_rehearsals(world, number)
  local is_up, is_paused = world:is_up(number)
  local difference = is_up and not is_paused and world:call(number, "take_difference")
  if difference then errors.raise { error = difference } end
end

---@param cluster table
local function answer(cluster)
  if cluster.options.sql then require "phub.app.testing.sql".answer(cluster) end
  for number = 1, cluster.options.rehearse and #cluster or 0 do check_rehearsals(cluster.world, number) end
  for number = 1, cluster.options.http and #cluster or 0 do
    require "phub.app.testing.http".answer(cluster.world, number, cluster.options.http)
  end
end

---@param cluster table
local function close(cluster)
  if cluster.actors then cluster.actors:close() end
end

-- ---- on a node -------------------------------------------------------------------------------------------------------

local function simulate()
  package.preload["phub.app.sql.postgres"] = function() return require "phub.app.testing.sql".postgres end
  require "phub.app.trace.settings".getenv = function() end -- the test's own variables make no node export spans
end

---@param agent table
---@param log fun(line: string)
---@param halt fun()
local function extend_agent(agent, log, halt)
  local differences = {} -- that rehearsals have found

  function agent.intercept_http() require "phub.app.testing.http".intercept(agent, halt) end

  function agent.intercept_sql() require "phub.app.testing.sql".intercept(agent, halt) end

  function agent.rehearse()
    require "phub.app.once".enable_rehearsals(function(text)
      log(text)
      differences[#differences + 1] = text
      halt()
    end)
  end

  function agent.take_difference() return table.remove(differences, 1) end
end

-- ---- on both sides ---------------------------------------------------------------------------------------------------

---@param value table
---@param metatable table
---@return string?
local function name_of(value, metatable)
  return metatable.__name == "phub.actor.type" and tostring(value) or nil
end

---@type phub.testing.extension
return {
  functions = methods.testing,
  cluster_methods = methods.Cluster,
  node_methods = methods.Node,
  checks = cluster_options.CHECKS,
  complete_options = cluster_options.complete,
  open = open,
  before_start = before_start,
  after_setup = after_setup,
  answer = answer,
  close = close,
  simulate = simulate,
  extend_agent = extend_agent,
  name_of = name_of,
  find = function(name) return require "phub.app.actor"(name) end,
}
