-- The actor type `item`, whose state is whatever a test puts there, and clusters that run it.
local items = {}

--- Runs on a node. Sets the globals Item, hub and starts, which counts the instances that have started on the node.
---@param options table  of actor.start
---@param version? integer  version 2 renames `cost` to `price`
function items.start(options, version)
  local actor = require "phub.actor"
  local Item = actor("item", {
    sleep_after = 1000, state_version = version, index = { { "a" }, { "a", "b" }, { "a", "b", "c", "d" } },
    migrate_state = function(state) return { price = assert(state.cost, "no cost") } end,
  })
  function Item:put(state)
    for key in pairs(self) do self[key] = nil end
    for key, value in pairs(state) do self[key] = value end
  end
  function Item.remove(_) actor.delete() end
  function Item:run(chunk) return assert(load(chunk))(self, actor) end
  local types = require "phub.actor.types"
  local start = types.item
  function types.item(...)
    _G.starts = _G.starts + 1
    return start(...)
  end
  _G.starts, _G.Item = 0, Item
  _G.hub = actor.start(options)
end

--- Runs on a node.
---@param states table<string, table>  by name
function items.put(states)
  local calls = {}
  for name, state in pairs(states) do
    local item = _G.Item(name, { timeout = 60000 })
    calls[#calls + 1] = require "phub.app.find.task".spawn(item.put, item, state)
  end
  assert(require "phub.future".all(calls))
end

--- The states of the actors i1, i2, ..., whose field `a` is their number.
function items.numbered(count)
  local states = {}
  for i = 1, count do states["i" .. i] = { a = i } end
  return states
end

--- Runs on a node.
function items.find(query) return _G.Item.find(query) end

--- Runs on a node.
function items.count(query) return _G.Item.count(query) end

--- Runs on a node.
function items.asleep() return require "phub.inspect.answers".status().hubs[1].asleep or 0 end

--- Three simulated members, and an observer as node 4. Further nodes are members.
---@param storage "directory"|"database"
---@param prepare? function  runs first on each node
---@param seed? integer
function items.cluster(storage, prepare, seed)
  local folder = storage == "directory" and require "spec.support.folders".new()
  local testing = require "phub.testing"
  return testing.cluster { nodes = 4, seed = seed, node = { heartbeat_timeout = 2000 }, setup = function()
    local name = require "phub".node.self():match "^[^@]+"
    local options = { cluster_size = 3, runs_children = name ~= "n4" }
    options.storage = not folder and "postgresql:///items" or options.runs_children and folder .. "/" .. name or nil
    if prepare then prepare() end
    require "spec.app.support.items".start(options)
  end }
end

--- Adds a node to a cluster of OS processes (spec.support.cluster). The node gets the methods `put`, `find`, `count`,
--- `asleep`, and `phub`, which runs the command, checks its exit code and returns what it has printed.
function items.add_node(cluster, options, version, node_env)
  local node = cluster:add { hub = false, env = node_env }
  local function remote(name)
    local chunk = ("return require 'spec.app.support.items'.%s(...)"):format(name)
    return function(_, ...) return node:eval_within(120000, chunk, ...) end
  end
  remote "start" (node, options, version)
  node.put, node.find, node.asleep = remote "put", remote "find", remote "asleep"
  node.count = remote "count"
  function node.phub(_, code, ...)
    local env = { PHUB_COOKIE = require "spec.support.cluster".cookie, PHUB_NODE = node.address }
    local process = require "spec.support.os_process".script("lua/bin/phub", { args = { ... }, env = env })
    assert(process:wait(300000).code == code, process.out .. process.errors)
    return process.out .. process.errors
  end
  return node
end

--- SQL that adds sleeping copies of the only actor, much faster than calls could. Their field `a` is "open" or "sold",
--- and `b` is their number.
function items.bulk_sql(count)
  return ([[
    insert into phub.child (hub, id, spec, state)
      select hub, ('item:i' || i)::bytea, spec, state from phub.child, generate_series(1, COUNT) i;
    analyze phub.child;
    insert into phub.fields (hub, id, type, version, fields)
      select id, ('item:i' || i)::bytea, 'item', 1, jsonb_build_object('a', ('{open,sold}'::text[])[i % 2 + 1], 'b', i)
      from phub.hub, generate_series(1, COUNT) i]]):gsub("COUNT", count) .. ";"
end

---@return string  the names on a page, with spaces between them
function items.names(page, err)
  local names = {}
  for i, row in ipairs(page or error(tostring(err), 2)) do names[i] = row.name end
  return table.concat(names, " ")
end

return items
