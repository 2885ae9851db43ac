-- Subscribers move between nodes of the previous release and of this one, and miss nothing. They hear a publisher
-- of the previous release again after it was paused during a move. `make mixed` runs this.
--
--   eval "$(make env)"; lua5.4 spec/upgrade/subscribers.lua OTHER_TREE
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"

local other = assert(arg[1], "which other tree?")
local ENVIRONMENTS = {
  new = {},
  old = {
    LUA_PATH = ("%s/lua/?.lua;%s/lua/?/init.lua;./?.lua;;"):format(other, other),
    LUA_CPATH = other .. "/build/release/?.so;;",
  },
}
local WAIT_MS = 60000

local SETUP = [[
  local reader = { can_start = true }
  function reader.start()
    if not reader.can_start then return nil, "not now" end
    return phub.gen_server.start_link(reader)
  end
  function reader.init()
    phub.topic.subscribe "news"
    return {}
  end
  function reader.handle_call(state) return table.concat(state, " ") end
  function reader.handle_info(state, message) table.insert(state, message[1] == "topic" and message[3] or "missed") end
  package.loaded.reader = reader
  assert(phub.start_link { hub_id = "h", migration_strategy = phub.strategy.migration[...] { handover = true } }) ]]
local READ = [[return assert(phub.call("h", { id = "r", start = { "reader", "start" } }, "read", 40000))]]
local MOVE_HERE = [[return phub.migrate_child("h", "r", phub.node.self())]]
local PUBLISH = [[phub.topic.publish("news", ...)]]
local SET_START = "package.loaded.reader.can_start = ..."
local WATCH = [[
  seen = {}
  phub.process.spawn(function()
    phub.topic.subscribe("calls", { presence = true })
    while true do table.insert(seen, phub.process.receive()[4]) end
  end) ]]
local CALL = [[phub.process.spawn(function() for i = 1, 2 do phub.topic.subscribe("calls", { info = i }) end end)]]

local function await(node, expected, code)
  eventually(function() return node:eval_within(WAIT_MS, code) == expected end, WAIT_MS)
end

local function run(migration, from, to)
  local c = cluster.start(0, { hub = false })
  local first = c:add { env = ENVIRONMENTS[from] }
  local second = c:add { env = ENVIRONMENTS[to] }
  for _, node in ipairs(c) do node:eval(SETUP, migration) end
  await(first, 1, "return #phub.nodes 'h'")
  first:eval_within(WAIT_MS, READ)
  local expected = {}
  for i, node in ipairs { first, second, first } do
    await(node, true, MOVE_HERE)
    node:eval(PUBLISH, i)
    expected[i] = i
    await(node, table.concat(expected, " "), READ)
  end

  -- A watcher gets each change of the other release.
  second:eval(WATCH)
  await(first, true, "return next(phub.topic.subscribers 'calls') ~= nil")
  first:eval(CALL)
  await(second, "1 1 2 2", "return table.concat(seen, ' ')")

  -- A node takes the relay of one that leaves.
  second:eval(SET_START, false)
  first:eval_within(WAIT_MS, "assert(phub.node.stop())")
  second:eval(PUBLISH, 4)
  second:eval(SET_START, true)
  await(second, "1 2 3 4", READ)
  for _, node in ipairs(c) do node:kill() end
  c:stop()
end

-- The move ends without the publisher's mark, so the target skips its messages until it has one. The publisher
-- has no hub, because a paused member delays the move.
local function run_with_paused_publisher()
  local c = cluster.start(2, { hub = false })
  local source, target = c[1], c[2]
  local publisher = c:add { env = ENVIRONMENTS.old }
  c:settle()
  source:eval(SETUP, "hot_swap")
  target:eval(SETUP, "hot_swap")
  await(source, 1, "return #phub.nodes 'h'")
  source:eval_within(WAIT_MS, READ)
  await(source, true, MOVE_HERE)
  await(publisher, true, "return next(phub.topic.subscribers 'news') ~= nil")
  publisher:eval(PUBLISH, 1)
  await(source, "1", READ)

  publisher:pause()
  await(target, true, MOVE_HERE)
  await(target, "1 missed", READ)
  publisher:resume()
  await(target, "1 missed missed", READ) -- the mark has arrived
  publisher:eval(PUBLISH, 2)
  await(target, "1 missed missed 2", READ)
  for _, node in ipairs(c) do node:kill() end
  c:stop()
end

for _, migration in ipairs { "hot_swap", "cold_swap" } do
  run(migration, "old", "new")
  run(migration, "new", "old")
end
print("ok", "subscribers move between the releases without a gap, and watchers get each change")

run_with_paused_publisher()
print("ok", "a subscriber hears a publisher of the previous release that was paused during its move")
