-- `phub status` names a link that others relay, and `phub ready` fails if one more stop would cost a quorum.
local command = require "spec.support.simulated_command"
local phub = require "phub"
local testing = require "phub.testing"

local NODE = { heartbeat_timeout = 2000 }

local function start(nodes, seed)
  return testing.cluster { nodes = nodes, seed = seed, node = NODE, setup = function()
    assert(phub.start_link { hub_id = "h",
      partition_tolerance_strategy = phub.strategy.partition_tolerance.static_quorum {
        quorum_size = nodes // 2 + 1, startup_confirm = true, leases = false,
      } })
  end }
end

local function ask(node, name) return command(node, { name }) end

describe("a relayed link", function()
  it("is only a warning without a quorum strategy", function()
    local cluster <close> = testing.cluster { node = NODE, setup = function() phub.start_link { hub_id = "h" } end }
    cluster:cut({ 1 }, { 3 })
    cluster:sleep(5000)
    assert.matches("reaches n3@%w+ only through other nodes", select(2, ask(cluster[1], "status")))
    assert.equal(0, (ask(cluster[1], "ready")))
  end)

  local function is_partitioned(node) return node:run(function() return phub.is_partitioned "h" end) end

  local function cut_links(cluster, links)
    for _, link in ipairs(links) do cluster:cut({ link[1] }, { link[2] }) end
    cluster:sleep(8000)
  end

  local function costs_quorum(nodes, seed, links, stopped)
    local cluster <close> = start(nodes, seed)
    cut_links(cluster, links)
    cluster[stopped]:kill()
    cluster:sleep(8000)
    for i, node in ipairs(cluster) do
      if i ~= stopped and is_partitioned(node) then return true end
    end
    return false
  end

  it("fails phub ready exactly if the stop of some node then costs a quorum", function()
    testing.seeds(6, function(seed)
      math.randomseed(seed)
      local nodes, links = 4 + seed % 2, {}
      for a = 2, nodes do -- Node 1 keeps its links, so the cluster stays whole.
        for b = a + 1, nodes do
          if not links[1] or math.random(2) == 1 then table.insert(links, { a, b }) end
        end
      end
      local is_risky = false
      for stopped = 1, 2 do is_risky = is_risky or costs_quorum(nodes, seed, links, stopped) end
      local cluster <close> = start(nodes, seed)
      cut_links(cluster, links)
      local code, text = ask(cluster[1], "ready")
      assert.equal(is_risky and 1 or 0, code, text)
      assert.matches("only through", select(2, ask(cluster[1], "status")))
    end)
  end)
end)
