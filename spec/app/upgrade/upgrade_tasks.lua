-- A rolling upgrade under tasks that sleep, draw numbers, pass markers, fail steps and run nested maps. The
-- first node is rolled back once, so each release continues tasks of the other. `make mixed` runs this.
--
--   eval "$(make env)"; lua5.4 spec/app/upgrade/upgrade_tasks.lua OTHER_TREE
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local free_ports = require "spec.support.free_ports"
local os_process = require "spec.support.os_process"

local tree = assert(arg[1], "which other tree?")
local OLD = {
  LUA_PATH = (("@/lua/?.lua;@/lua/?/init.lua;./?.lua;;"):gsub("@", tree)), LUA_CPATH = tree .. "/build/release/?.so;;",
}
local NODES, BATCH, WAIT_MS = 3, 6, 90000

local START = [[
  local actor, sleep = require "phub.actor", phub.process.sleep
  Job = actor("job", { state = { rounds = 0 } })
  function Job:begin() actor.task "run" end
  function Job:get() return self end
  function Job:report(round, ms, is_consistent)
    if round ~= self.rounds + 1 or ms < 990 then self.wrong = ("round %d took %d ms"):format(round, ms) end
    if not (is_consistent and actor.changed "edit") then self.wrong = "a number or a marker has changed" end
    self.rounds = round
  end
  function Job.tasks.nap(_, ms) sleep(ms) return actor.changed "edit" end
  function Job.tasks.naps(_, ms) return actor.map("nap", { ms })[1] end
  function Job.tasks.run(job)
    assert(actor.changed "edit")
    for round = 1, math.maxinteger do
      local began, number = actor.now(), math.random(1 << 40)
      sleep(150 + math.random(10))
      local _, first = actor.step("fail", function() return nil, number end)
      sleep(150)
      sleep(500 + math.random(10))
      local is_changed = actor.map("naps", { 200 })[1]
      assert(job:report(round, actor.now() - began, is_changed and number == first))
    end
  end
  actor.start(...) ]]

local c = cluster.start(0, { hub = false })
local disks = folders.new()
local nodes, addresses = {}, {}
for i, port in ipairs(free_ports(NODES)) do addresses[i] = "127.0.0.1:" .. port end
local jobs = 0

local function boot(i, env)
  local node = ("{ name = 'n%d@upgrade', listen = %q, join = { %q }, heartbeat_timeout = 4000 }")
    :format(i, addresses[i], table.concat(addresses, ","))
  nodes[i] = c:add { env = env, node = node }
  nodes[i]:eval_within(WAIT_MS, START, { storage = disks .. "/" .. i, cluster_size = NODES })
end

local function call(number, method)
  return nodes[2]:eval_within(WAIT_MS, [[
    local number, method = ...
    local job = Job(number, { timeout = 60000, key = method == "begin" and "k" or nil })
    return assert(job[method](job)) ]], number, method)
end

local function await_progress()
  local before = {}
  for number = 1, jobs do before[number] = eventually(function() return call(number, "get") end, WAIT_MS) end
  for number = 1, jobs do
    local job = eventually(function()
      local state = call(number, "get")
      return state.rounds > before[number].rounds and state
    end, WAIT_MS)
    assert(not job.wrong, job.wrong)
  end
end

local function begin_jobs()
  for _ = 1, BATCH do
    jobs = jobs + 1
    call(jobs, "begin")
  end
  await_progress()
end

local function restart(i, how, env)
  nodes[i][how](nodes[i], WAIT_MS)
  boot(i, env)
  eventually(function() return #nodes[i]:eval "return phub.nodes 'actors'" == NODES - 1 end, WAIT_MS)
  await_progress()
end

local ok, err = xpcall(function()
  for i = 1, NODES do boot(i, OLD) end
  begin_jobs()
  restart(1, "stop")
  begin_jobs()
  restart(1, "kill", OLD)
  restart(1, "kill")
  restart(2, "stop")
  restart(3, "stop")
  begin_jobs()
  restart(1, "kill")
end, debug.traceback)
for _, node in ipairs(c:live()) do node:kill() end
for _, node in ipairs(c) do
  local log = node.process.errors
  err = err or log:match "[^\n]* is suspended[^\n]*" or log:match "[^\n]*sleeps differ[^\n]*"
  if not ok then io.stderr:write(node.name, ":\n", log:sub(-2000), "\n") end
end
folders.remove()
os_process.finish()
assert(not err, err)
print("ok", ("%d tasks have kept their sleeps, numbers and markers through a rolling upgrade"):format(jobs))
