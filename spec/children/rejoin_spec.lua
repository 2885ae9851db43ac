-- After node.stop and node.start in one OS process, the former incarnation's starts are those of another node.
local folders = require "spec.support.folders"
local phub = require "phub"
local testing = require "phub.testing"

local SEED = require "spec.support.seed"
local CHILDREN = 12

local function start_hub(storage)
  local device = { init = function() return {} end }
  function device.start() return phub.gen_server.start_link(device) end
  package.loaded.device = device
  assert(phub.start_link { hub_id = "h", storage = storage and storage .. "/" .. phub.node.self() })
end

local function start_children(first, last, durable)
  for i = first, last do
    local spec = { id = "d" .. i, start = { "device", "start" }, durable = durable }
    assert(phub.start_child("h", spec, { awaitable = true }):await().status == "ok")
  end
end

local function stop_children(first, last)
  for i = first, last do assert(phub.stop_child("h", "d" .. i, { awaitable = true }):await().status == "ok") end
end

local function list_children()
  local ids = {}
  for id in pairs(phub.registry_dump "h") do ids[#ids + 1] = id end
  return ids
end

local function join(name, other) assert(phub.node.start { name = name, join = { other } }) end

local CASES = {
  ["plain children"] = {},
  ["durable children"] = { durable = true },
  ["durable children in a storage"] = { durable = true, has_storage = true },
  ["a hub with a storage that starts before its node"] = { has_storage = true, is_hub_first = true },
}

after_each(folders.remove)

for name, case in pairs(CASES) do
  it("stops hold on all nodes after a rejoin: " .. name, function()
    local storage = case.has_storage and folders.new() or nil
    local cluster <close> = testing.cluster { nodes = 3, seed = SEED, setup = function() start_hub(storage) end }
    local node = cluster[2]
    node:run(start_children, 1, CHILDREN, case.durable)
    node:run(function() assert(phub.node.stop()) end)
    cluster[1]:run(stop_children, 1, CHILDREN // 2)
    if case.is_hub_first then node:run(start_hub, storage) end
    node:run(join, node.name, cluster[1].name)
    if not case.is_hub_first then node:run(start_hub, storage) end
    cluster:sleep(10000)
    node:run(stop_children, CHILDREN // 2 + 1, CHILDREN)
    cluster:sleep(300000)
    for _, each in ipairs(cluster) do assert.same({}, each:run(list_children)) end
  end)
end
