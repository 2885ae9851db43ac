-- What processes_spec.lua shares with its counterpart in spec/app.
local json = require "dkjson"
local phub = require "phub"
local phub_command = require "spec.support.simulated_command"
local testing = require "phub.testing"

local ROOM = "spec.support.inspected"

local function rooms(nodes)
  return testing.cluster { nodes = nodes or 2, setup = function()
    local quorum = phub.strategy.partition_tolerance.majority_quorum { initial_cluster_size = nodes or 2 }
    assert(phub.start_link { hub_id = "rooms", partition_tolerance_strategy = quorum })
  end }
end

local function open(node, ...) node:run(function(...) require(ROOM).open(...) end, ...) end

local function says(node, ...)
  local code, text = phub_command(node, { ... })
  assert(code == 0, text)
  return text
end

local function decoded(node, name, ...) return (assert(json.decode(says(node, name, "--json", ...)))) end

local function has(text, ...)
  for _, pattern in ipairs { ... } do assert.matches(pattern, text) end
end

local function it_follows_casts(children, kinds)
  it("follows earlier casts to " .. children .. ", from every node and by each kind of destination", function()
    local cluster <close> = rooms(3)
    for id, fields in pairs(kinds) do
      open(cluster[1], id, fields)
      for i, node in ipairs(cluster) do
        cluster:sleep(4000)
        assert.same({ { count = 2 * i - 1 }, { count = 2 * i } }, { node:run(function()
          phub.cast("rooms", id, { "add", 1 })
          local by_id = assert(phub.gen_server.get_state { hub = "rooms", child = id })
          local pid = phub.get_pid("rooms", id)
          phub.gen_server.cast(pid, { "add", 1 })
          return by_id, assert(phub.gen_server.get_state(pid))
        end) })
      end
    end
    cluster[2]:run(function() assert(phub.gen_server.start(require(ROOM), nil, { name = "named" })) end)
    assert.same({ count = 0 }, cluster[1]:run(function(node) return phub.gen_server.get_state { "named", node } end,
      cluster[2].name))
  end)
end

return {
  ROOM = ROOM,
  rooms = rooms,
  open = open,
  says = says,
  decoded = decoded,
  has = has,
  it_follows_casts = it_follows_casts,
}
