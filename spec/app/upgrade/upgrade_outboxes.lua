-- Full outboxes and suspended calls of the previous release continue here, and that release continues with what this
-- tree has begun. `make mixed` runs this.
--
--   eval "$(make env)"; lua5.4 spec/app/upgrade/upgrade_outboxes.lua OTHER_TREE
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local free_ports = require "spec.support.free_ports"
local os_process = require "spec.support.os_process"

local tree = assert(arg[1], "which other tree?")
local OLD = {
  LUA_PATH = (("@/lua/?.lua;@/lua/?/init.lua;./?.lua;;"):gsub("@", tree)), LUA_CPATH = tree .. "/build/release/?.so;;",
}
local NODES, CASTS, WAIT_MS = 3, 30, 90000

-- A queue is full with five casts.
local START = [[
  local actor = require "phub.actor"
  require "phub.app.once.delivery.backlog".share.casts = 5
  local Box = actor("box", { state = { n = 0 }, reads = { "get" } })
  function Box:get() return self end
  function Box:add(number)
    while IS_STUCK do phub.process.sleep(10) end
    assert(not (HAS_BUG and actor.name():find "buggy"), "a bug")
    self.n = self.n + 1
    if number ~= self.n then self.wrong = ("%d came as number %d"):format(number, self.n) end
  end
  function Box:send(via, to, count)
    for number = 1, count do Box(via, { cast = true }):relay(to, number) end
  end
  function Box:relay(to, number) Box(to, { cast = true }):add(number) end
  function Box:order()
    local calls = { { Box(actor.name() .. ".buggy"), "add", 1 }, { Box(actor.name() .. ".sound"), "add", 1 } }
    if IS_IN_TURN then
      for _, call in ipairs(calls) do assert(call[1]:add(1)) end
    else
      assert(not select(2, actor.all(calls)), "a call has failed")
    end
    self.n = self.n + 1
  end
  function Box:loop()
    for _ in pairs { [{ id = 1 }] = true, [{ id = 2 }] = true } do end
    local notes = require "phub.app.once".run().message.notes
    self.key_order = notes and notes.key_order or "unknown"
  end
  HAS_BUG = true
  actor.start(...) ]]

local c = cluster.start(0, { hub = false })
local disks = folders.new()
local nodes, addresses = {}, {}
for i, port in ipairs(free_ports(NODES)) do addresses[i] = "127.0.0.1:" .. port end

local function name_of(i) return ("n%d@upgrade"):format(i) end

local function boot(i, env)
  local node = ("{ name = %q, listen = %q, join = { %q } }")
    :format(name_of(i), addresses[i], table.concat(addresses, ","))
  nodes[i] = c:add { env = env, node = node }
  nodes[i]:eval_within(WAIT_MS, START, { storage = disks .. "/" .. i, cluster_size = NODES })
end

local function upgrade(i)
  nodes[i]:stop(WAIT_MS)
  boot(i)
  eventually(function() return #nodes[i]:eval "return phub.nodes 'actors'" == NODES - 1 end, WAIT_MS)
end

-- The result, or the code of the error.
local function call(name, method, ...)
  return nodes[3]:eval_within(WAIT_MS, [[
    local name, method = ...
    local box = require "phub.actor" "box"(name, { timeout = 60000 })
    local result, err = box[method](box, select(3, ...))
    return result or err.code ]], name, method, ...)
end

local function move(name, to)
  eventually(function()
    return nodes[3]:eval_within(WAIT_MS, "return phub.migrate_child('actors', ...)", "box:" .. name, name_of(to))
  end, WAIT_MS)
end

local function place(name, node)
  assert(call(name, "loop") == true)
  move(name, node)
end

local function set(assignment)
  for _, node in ipairs(nodes) do node:eval(assignment) end
end

local function await_count(name, count)
  eventually(function() return call(name, "get").n == count end, WAIT_MS)
  assert(not call(name, "get").wrong, call(name, "get").wrong)
end

local TURNS_SENDER_BACK = [[
  for instance in pairs(require "phub.app.once.delivery.backlog".watched) do
    for _, pause in pairs(instance.id == ... and instance.pauses or {}) do
      if next(pause.senders) then return true end
    end
  end ]]

-- The relay's outbox is filled until it pauses the sender. The relay then moves to the sender's node.
local function check_pause(name, sender_node, relay_node)
  local sender, relay, sink = name .. ".sender", name .. ".relay", name .. ".sink"
  place(sender, sender_node)
  place(relay, relay_node)
  set "IS_STUCK = true"
  call(sender, "send", relay, sink, CASTS)
  eventually(function() return nodes[relay_node]:eval(TURNS_SENDER_BACK, "box:" .. relay) end, WAIT_MS)
  move(relay, sender_node)
  set "IS_STUCK = false"
  await_count(sink, CASTS)
end

local ok, err = xpcall(function()
  for i = 1, NODES do boot(i, OLD) end
  place("old", 2)
  assert(call("old", "order") == "exit")

  upgrade(1)
  check_pause("to_new", 3, 1)
  check_pause("to_old", 1, 2)

  place("new", 1)
  call("new", "loop")
  assert(call("new", "get").key_order == "fields", "a run orders keys by their addresses")
  assert(call("new", "order") == "exit")
  move("new", 3)
  nodes[1]:eval "IS_IN_TURN = true"
  move("old", 1)
  set "HAS_BUG = false"
  for _, name in ipairs { "old", "new" } do
    for _, suffix in ipairs { "", ".buggy", ".sound" } do await_count(name .. suffix, 1) end
  end
end, debug.traceback)
for _, node in ipairs(c:live()) do node:kill() end
for _, node in ipairs(c) do
  if not ok then io.stderr:write(node.name, ":\n", node.process.errors:sub(-2000), "\n") end
end
folders.remove()
os_process.finish()
assert(ok, err)
print("ok", "full outboxes and suspended calls continue across releases")
