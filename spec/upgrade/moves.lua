-- Busy children move between a node of the previous release and one of this release, in both directions.
-- `make mixed` runs this.
--
--   eval "$(make env)"; lua5.4 spec/upgrade/moves.lua OTHER_TREE
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"

local other = assert(arg[1], "which other tree?")
local OLD_ENVIRONMENT = {
  LUA_PATH = ("%s/lua/?.lua;%s/lua/?/init.lua;./?.lua;;"):format(other, other),
  LUA_CPATH = other .. "/build/release/?.so;;",
}
local WAIT_MS = 60000

-- A callback that is told to `work` lasts until some time after the child's move has begun. The move of a
-- durable child may wait for the callback, so `room.deadline` ends that too.
local SETUP = [=[
  local migration = ...
  local process, gen_server = phub.process, phub.gen_server
  local room = { terminate_ms = 0, deadline = math.huge }
  function room.start(id, traps) return gen_server.start_link(room, { id = id, traps = traps }) end
  function room.init(args)
    process.trap_exit(args.traps)
    gen_server.timer("welcome", 0)
    phub.topic.subscribe(args.id)
    return { id = args.id, count = 0, fired = {}, news = {} }
  end
  function room.handle_call(state, request, from)
    if request == "get" then return state end
    if request == "defer" then
      process.send_after(math.random(0, 5), process.self(), { "approved", from })
      return gen_server.noreply
    end
    if request == "set" then
      gen_server.timer("tick", 100, { every = true })
      return gen_server.timer("day", 86400000)
    end
    if request == "cancel" then return gen_server.cancel_timer "day" end
    assert(request == "work")
    room.is_working = true
    while phub.get_pid("h", state.id) and process.now() < room.deadline do process.sleep(10) end
    process.sleep(100)
    state.count = state.count + 1
    return true
  end
  function room.handle_info(state, message)
    if message[1] == "timer" then state.fired[message[2]] = (state.fired[message[2]] or 0) + 1 end
    if message[1] == "topic" then table.insert(state.news, message[3]) end
    if message[1] == "approved" then
      state.count = state.count + 1
      gen_server.reply(message[2], true)
    end
  end
  function room.terminate() process.sleep(room.terminate_ms) end
  package.loaded.room = room

  function room.call(id, request) return phub.call("h", id, request, 40000) end
  function room.move(id, node) assert(phub.migrate_child("h", id, node, { timeout = 40000 })) end
  function room.create(id, node, options)
    local start = { "room", "start", { id, options.traps or false } }
    local spec = { id = id, start = start, durable = options.durable, restart = options.restart, shutdown = "infinity" }
    assert(room.call(spec, "get"))
    room.move(id, node)
  end
  local strategy = phub.strategy.migration[migration] { handover = true }
  assert(phub.start_link { hub_id = "h", migration_strategy = strategy }) ]=]

-- The state, the timers and the subscription move, and no publication is lost.
local ROUND_TRIP = [[
  local id, is_durable, first, second = ...
  local room, process = package.loaded.room, phub.process
  room.create(id, first, { durable = is_durable, traps = true })
  assert(room.call(id, "set"))
  while not next(phub.topic.subscribers(id)) do process.sleep(10) end
  local published, is_over = 0, false
  process.spawn(function()
    while not is_over do
      published = published + 1
      phub.topic.publish(id, published)
      process.sleep(5)
    end
  end)
  for _, node in ipairs { second, first } do
    room.move(id, node)
    local ticks = room.call(id, "get").fired.tick or 0
    while (room.call(id, "get").fired.tick or 0) < ticks + 3 do process.sleep(20) end
  end
  is_over = true
  local state
  repeat state = room.call(id, "get") until state.news[#state.news] == published
  assert(#state.news == published, ("%d of %d publications have arrived"):format(#state.news, published))
  assert(state.fired.welcome == 1, "the timer of init has fired again")
  assert(room.call(id, "cancel"), "a timer is lost") ]]

local DEFERRED_REPLIES = [[
  local id, from, to = ...
  local room, acknowledged, callers, is_over = package.loaded.room, 0, 10, false
  room.create(id, from, { traps = true })
  for _ = 1, callers do
    phub.process.spawn(function()
      while not is_over do
        if room.call(id, "defer") then acknowledged = acknowledged + 1 end
      end
      callers = callers - 1
    end)
  end
  while acknowledged < 20 do phub.process.sleep(5) end
  room.move(id, to)
  is_over = true
  while callers > 0 do phub.process.sleep(5) end
  assert(room.call(id, "get").count == acknowledged, "acknowledged changes are lost") ]]

local BUSY_DURABLE_CHILD = [[
  local id, from, to = ...
  local room = package.loaded.room
  room.create(id, from, { durable = true })
  room.is_working = false
  phub.process.spawn(function()
    while not room.is_working do phub.process.sleep(5) end
    room.deadline = phub.process.now() + 1000
    room.move(id, to)
  end)
  assert(room.call(id, "work"))
  room.deadline = math.huge
  repeat
    phub.process.sleep(5)
    local pid = phub.get_pid("h", id)
  until pid and pid.node == to
  assert(room.call(id, "get").count == 1, "the last callback is not saved") ]]

local STOP_BY_ID = [[
  local id, from, to = ...
  local room = package.loaded.room
  room.create(id, from, { restart = "transient", traps = true })
  room.is_working = false
  phub.process.spawn(room.call, id, "work")
  while not room.is_working do phub.process.sleep(5) end
  phub.process.spawn(phub.migrate_child, "h", id, to)
  assert(phub.gen_server.stop { hub = "h", child = id })
  local _, err = room.call(id, "get")
  assert(err and err.code == "no_child", "the child runs on") ]]

local SLOW_TERMINATE = [[
  local id, from, to = ...
  local room = package.loaded.room
  room.create(id, from, { traps = true })
  assert(room.call(id, "set"))
  room.terminate_ms = 1500
  room.move(id, to)
  room.terminate_ms = 0
  assert(room.call(id, "cancel") <= 86400000 - 1499, "a timer has not counted the time of terminate") ]]

for _, migration in ipairs { "hot_swap", "cold_swap" } do
  local c = cluster.start(0, { hub = false })
  local old, new = c:add { env = OLD_ENVIRONMENT }, c:add {}
  old:eval(SETUP, migration)
  new:eval(SETUP, migration)
  for _, node in ipairs(c) do
    eventually(function() return node:eval "return #phub.nodes 'h' == 1 and not phub.is_locked 'h'" end, WAIT_MS)
  end
  old:eval_within(WAIT_MS, ROUND_TRIP, "plain", false, old.name, new.name)
  new:eval_within(WAIT_MS, ROUND_TRIP, "durable", true, new.name, old.name)
  local scripts = { DEFERRED_REPLIES, BUSY_DURABLE_CHILD, STOP_BY_ID }
  if migration == "cold_swap" then table.insert(scripts, SLOW_TERMINATE) end
  for number, script in ipairs(scripts) do
    new:eval_within(WAIT_MS, script, "from_new" .. number, new.name, old.name)
    old:eval_within(WAIT_MS, script, "from_old" .. number, old.name, new.name)
  end
  for _, node in ipairs(c) do node:kill() end
  c:stop()
end
print("ok", "busy children move between the releases with their timers, subscriptions and stops")
