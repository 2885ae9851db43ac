-- The program of the samples of static children, which release 0.10.0 has written. Do not change these files.
--
-- 1.db, 2.db  Two nodes that began with the list FIRST. Node 1 has LATEST now, and node 2 has OUTDATED. Node 2 was stopped first.
-- phub.sql    One node that began with FIRST, and has LATEST now. The rows of the other two children are retired.
--
-- Each child of FIRST has counted to 1.
local phub = require "phub"

local sample = {
  WRITTEN_AT = 1764072000000,
  -- The argument of each child's start function.
  FIRST = { edited = "old", removed = "old", local_to_2 = "old" },
  OUTDATED = { edited = "old", local_to_2 = "old" },
  LATEST = { edited = "new" },
}

local function start_hub(storage, list)
  local server = {}
  function server.init(argument) return { argument = argument, count = 0 } end
  function server.handle_call(state)
    state.count = state.count + 1
    return state.count
  end
  function server.start(argument) return phub.gen_server.start_link(server, argument) end
  package.loaded.static_counter = server

  local specs = {}
  for id, argument in pairs(list) do
    table.insert(specs, { id = id, start = { "static_counter", "start", { argument } }, durable = true })
  end
  assert(phub.start_link { hub_id = "statics", storage = storage, child_specs = specs })
end

--- Starts the hub on a node of phub.testing.
function sample.start(node, storage, list)
  node:run(start_hub, storage, list)
  node.cluster:settle()
end

function sample.restart(node, storage, list)
  node:stop()
  node:start()
  sample.start(node, storage, list)
end

--- Returns the child's next count, or the code of the error. The call is by id, so it starts no child.
function sample.count(node, id)
  return node:run(function()
    local count, err = phub.call("statics", id, "add", 30000)
    return count or err.code
  end)
end

--- Returns the argument in the child's spec, or nil if there is no such child.
function sample.argument(node, id)
  return node:run(function()
    local spec = phub.child_lookup("statics", id)
    return spec and spec.start[3][1]
  end)
end

return sample
