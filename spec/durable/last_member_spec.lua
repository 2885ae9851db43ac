-- A graceful leave that leaves one member shrinks the roster, so that member goes on saving.
local folders = require "spec.support.folders"
local phub = require "phub"
local testing = require "phub.testing"

local function setup(folder)
  local server = {}
  package.loaded.server = server
  function server.start() return phub.gen_server.start_link(server) end
  function server.init()
    if server.fails then error "no start here" end
    phub.process.trap_exit(true)
    return {}
  end
  function server.handle_call() return true end
  function server.terminate() phub.process.sleep(server.terminate_ms or 0) end
  assert(phub.start_link { hub_id = "h", storage = folder .. "/" .. phub.node.self() })
end

local function call(id, durable)
  return assert(phub.call("h", { id = id, start = { "server", "start" }, durable = durable }, "ping"))
end

local function set(key, value) package.loaded.server[key] = value end
local function move_here(id) return phub.migrate_child("h", id, phub.node.self()) end

--- The second node runs a durable and a plain child.
local function start(folder)
  local cluster = testing.cluster { nodes = 2 }
  for _, node in ipairs(cluster) do node:run(setup, folder) end
  cluster:settle()
  for id, durable in pairs { saver = true, plain = false } do
    cluster[2]:run(call, id, durable)
    assert(cluster[2]:run(move_here, id))
  end
  cluster:settle()
  return cluster
end

describe("the last member saves after the leave of a node", function()
  local folder
  before_each(function() folder = folders.new() end)
  after_each(folders.remove)

  it("whose plain child was slow to end", function()
    local cluster <close> = start(folder)
    cluster[2]:run(set, "terminate_ms", 2000)
    cluster[2]:run(function() assert(phub.migrate_child("h", "saver", phub.nodes "h"[1])) end)
    cluster[2]:stop()
    assert.is_true(cluster[1]:run(call, "new", true))
  end)

  it("on which a child has failed to start", function()
    local cluster <close> = start(folder)
    cluster[1]:run(set, "fails", true)
    assert.is_nil(cluster[1]:run(move_here, "plain"))
    cluster[1]:stop()
    assert.is_true(cluster[2]:run(call, "new", true))
  end)
end)
