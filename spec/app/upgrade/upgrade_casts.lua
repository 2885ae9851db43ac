-- A rolling upgrade and a rollback under streams of casts, which must arrive once and in order. In between, a sender
-- and a target each move to the previous release in the middle of a batch. `make mixed` runs this.
--
--   eval "$(make env)"; lua5.4 spec/app/upgrade/upgrade_casts.lua OTHER_TREE
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local free_ports = require "spec.support.free_ports"
local logs = require "spec.support.logs"
local os_process = require "spec.support.os_process"

local tree = assert(arg[1], "which other tree?")
local OLD = {
  LUA_PATH = (("@/lua/?.lua;@/lua/?/init.lua;./?.lua;;"):gsub("@", tree)), LUA_CPATH = tree .. "/build/release/?.so;;",
}
local NODES, STREAMS, WAIT_MS = 3, 4, 90000

local START = [[
  local actor = require "phub.actor"
  local Source, Sink = actor("source", { state = { sent = 0 } }), actor("sink", { state = { last = 0 } })
  function Source:get() return self end
  function Sink:get() return self end

  function Sink:check(number) -- changes nothing, unless it is out of order
    if number ~= self.last then self.wrong = ("the check of %d came after %d"):format(number, self.last) end
  end
  function Sink:book(number, is_held)
    if is_held then
      actor.step("hold", function()
        IS_HELD = true
        while HOLDS do phub.process.sleep(10) end
      end)
    end
    if number ~= self.last + 1 then self.wrong = ("%d came after %d"):format(number, self.last) end
    self.last = number
  end
  function Source:send(count, held)
    local sink = Sink(actor.name(), { cast = true })
    for i = 1, count do
      sink:check(self.sent)
      self.sent = self.sent + 1
      sink:book(self.sent, i == held)
    end
  end

  -- Each burst asks for the next one, so a stream never pauses and never fills an outbox.
  function Sink:ask() Source(actor.name(), { cast = true }):pump() end
  function Source:pump()
    if self.is_closed then return end
    self:send(10)
    Sink(actor.name(), { cast = true }):ask()
  end
  function Source:close() self.is_closed = true end
  actor.start(...) ]]

local c = cluster.start(0, { hub = false })
local disks = folders.new()
local nodes, addresses = {}, {}
for i, port in ipairs(free_ports(NODES)) do addresses[i] = "127.0.0.1:" .. port end
local total = 0

local function name_of(i) return ("n%d@upgrade"):format(i) end

local function boot(i, env)
  local node = ("{ name = %q, listen = %q, join = { %q }, heartbeat_timeout = 4000 }")
    :format(name_of(i), addresses[i], table.concat(addresses, ","))
  nodes[i] = c:add { env = env, node = node }
  nodes[i]:eval_within(WAIT_MS, START, { storage = disks .. "/" .. i, cluster_size = NODES })
end

local function call(type, name, method, ...)
  return nodes[3]:eval_within(WAIT_MS, [[
    local type, name, method = ...
    local reference = require "phub.actor"(type)(name, { timeout = 60000, key = method ~= "get" and method or nil })
    return assert(reference[method](reference, select(4, ...))) ]], type, name, method, ...)
end

local function state(type, name) return eventually(function() return call(type, name, "get") end, WAIT_MS) end

local function await_sink(name, number)
  eventually(function() return state("sink", name).last >= number end, WAIT_MS)
  local sink = state("sink", name)
  assert(not sink.wrong, sink.wrong)
  return sink.last
end

local function await_end(name)
  local sent = state("source", name).sent
  assert(await_sink(name, sent) == sent)
  total = total + 2 * sent
end

local function restart(i, how, env)
  nodes[i][how](nodes[i], WAIT_MS)
  boot(i, env)
  eventually(function() return #nodes[i]:eval "return phub.nodes 'actors'" == NODES - 1 end, WAIT_MS)
  for name = 1, STREAMS do await_sink(name, state("source", name).sent + 1) end
end

local function move(id, to)
  eventually(function()
    return nodes[3]:eval_within(WAIT_MS, "return phub.migrate_child('actors', ...)", id, name_of(to))
  end, WAIT_MS)
end

-- Only node 3 runs the previous release.
local function move_during_batch(side)
  for number, type in ipairs { "source", "sink" } do
    state(type, side)
    move(type .. ":" .. side, number)
  end
  nodes[2]:eval "HOLDS, IS_HELD = true, false"
  call("source", side, "send", 40, 3)
  eventually(function() return nodes[2]:eval "return IS_HELD" end, WAIT_MS)
  local is_in_batch = nodes[2]:eval(
    "return require 'phub.app.once'.instance_of(phub.get_pid('actors', ...)).running_batch ~= nil",
    "sink:" .. side)
  assert(is_in_batch, "the casts have gone singly")
  if side == "source" then
    move("source:source", 3)
  else
    nodes[2]:eval("phub.process.spawn(phub.migrate_child, 'actors', 'sink:sink', ...)", name_of(3))
    eventually(function() return nodes[2]:eval "return not phub.get_pid('actors', 'sink:sink')" end, WAIT_MS)
  end
  nodes[2]:eval "HOLDS = false"
  await_end(side)
  assert(nodes[3]:eval("return phub.get_pid('actors', ...).node", side .. ":" .. side) == name_of(3))
end

local ok, err = xpcall(function()
  for i = 1, NODES do boot(i, OLD) end
  for name = 1, STREAMS do call("source", name, "pump") end
  restart(1, "stop")
  restart(2, "kill")
  move_during_batch "source"
  move_during_batch "sink"
  restart(3, "stop")
  restart(1, "kill", OLD)
  restart(2, "stop", OLD)
  restart(3, "kill", OLD)
  for name = 1, STREAMS do call("source", name, "close") end
  for name = 1, STREAMS do await_end(name) end
end, debug.traceback)
for _, node in ipairs(c:live()) do node:kill() end
for _, node in ipairs(c) do
  local log = logs.without_slowness(node.process.errors)
  err = err or log:match "[^\n]*phub/[a-z/]*once/[^\n]*" or log:match "[^\n]* a cast to [^\n]*"
  if not ok then io.stderr:write(node.name, ":\n", log:sub(-2000), "\n") end
end
folders.remove()
os_process.finish()
assert(not err, err)
print("ok", ("%d casts have arrived once and in order through an upgrade and a rollback"):format(total))
