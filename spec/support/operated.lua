-- Simulated clusters of durable purses, and what an operator sees of them.
local phub = require "phub"
local purse = require "spec.support.purse"

local operated = {}

local PURSES = 12

--- On a node: starts the hub "h". `quorum` is a size, or "majority" of three.
function operated.serve(options)
  local tolerance, quorum = phub.strategy.partition_tolerance, options.quorum
  options.hub_id, options.quorum = "h", nil
  options.partition_tolerance_strategy = quorum == "majority" and tolerance.majority_quorum { initial_cluster_size = 3 }
    or quorum and tolerance.static_quorum { quorum_size = quorum, startup_confirm = true }
  local hub, err = phub.start_link(options)
  return hub ~= nil, err
end

--- Adds to each purse through a node, and asserts the sums.
function operated.deposit(node, amount, sum)
  for i = 1, PURSES do
    local got, code = node:run(purse.call, "p" .. i, amount)
    assert(got == sum, ("purse %d has %s instead of %d"):format(i, got or code, sum))
  end
end

--- What `phub status` lists at a node: the first problem of each kind, and the list.
function operated.problems(node)
  local list, by_kind = node:run(function() return require "phub.inspect.answers".status(1000).problems end), {}
  for i = #list, 1, -1 do by_kind[list[i].kind] = list[i] end
  return by_kind, list
end

--- Why /ready refuses, or nil.
function operated.obstacle(node)
  return node:run(function() return require "phub.hub.readiness".obstacle() end)
end

--- Returns as soon as `phub status` succeeds at the node, with the kinds of problems that it has listed until then.
function operated.await_success(node)
  local seen, deadline = {}, node.cluster:now() + 60000
  while true do
    local by_kind, list = operated.problems(node)
    if not list[1] then return seen end
    assert(node.cluster:now() < deadline, list[1].text)
    for kind in pairs(by_kind) do seen[kind] = true end
    node.cluster:sleep(100)
  end
end

return operated
