-- cluster:deploy, a rolling restart with another file of actor types.
local errors = require "phub.testing.errors"
local schema = require "phub.internal.schema"

local POLL_MS = 20
local CALLER = 3 -- the level of the test's call

---@class phub.testing.deploy_options
---@field nodes? integer[]  only these nodes get the file, so that old and new code stay side by side

---@return string?
local function find_obstacle() return require "phub.hub.readiness".obstacle() end

---@param cluster table  a phub.testing.cluster, with its private fields
---@param node phub.testing.node
local function restart(cluster, node)
  node:stop()
  node:start()
  local deadline = cluster:now() + cluster.options.timeout
  while true do
    local obstacle = node:run(find_obstacle)
    if not obstacle then return end
    if cluster:now() >= deadline then errors.fail("deploy: %s is not ready: %s", node.name, obstacle) end
    cluster:sleep(POLL_MS)
  end
end

---@param cluster table
---@param options phub.testing.deploy_options
---@return phub.testing.node[]?
---@return string? problem
local function chosen_nodes(cluster, options)
  local key, message = schema.check(options, { nodes = schema.table })
  if key ~= nil then return nil, ("%s: %s"):format(key, message) end
  if not options.nodes then return { table.unpack(cluster) } end
  local nodes = {}
  for i, number in ipairs(options.nodes) do
    nodes[i] = math.type(number) and cluster[number]
    if not nodes[i] then return nil, "nodes: a list of numbers of nodes expected" end
  end
  return nodes
end

---@param cluster table
---@param file string
---@param options phub.testing.deploy_options
return function(cluster, file, options)
  if not cluster.actors then error("'deploy': the cluster needs the option actors", CALLER) end
  local program, failure = loadfile(file)
  if not program then error(("bad argument #1 to 'deploy' (%s)"):format(failure), CALLER) end
  local nodes, problem = chosen_nodes(cluster, options)
  if not nodes then error(("bad argument #2 to 'deploy' (%s)"):format(problem), CALLER) end
  cluster:note("deploys " .. file, 0)
  for _, node in ipairs(nodes) do
    cluster.actors.files[node.number] = file
    if cluster.world:is_up(node.number) then restart(cluster, node) end
  end
  if not options.nodes then cluster.actors.file = file end
end
