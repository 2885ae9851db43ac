-- A rolling upgrade from 0.4.0 under tasks that sleep, fail steps and run maps. The first node is rolled back once, so
-- each release continues tasks of the other. Journals get version 4 only after the upgrade. `make mixed` runs this.
--
--   eval "$(make env)"; lua5.4 spec/core/upgrade_tasks.lua OTHER_TREE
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
  local actor, core, sleep = require "phub.actor", require "phub.core", phub.process.sleep
  Job = actor("job", { state = { rounds = 0 } })
  function Job:begin() actor.task "run" end
  function Job:get() return self end
  function Job:report(round, ms, version)
    if round ~= self.rounds + 1 or ms < 990 then self.wrong = ("round %d took %d ms"):format(round, ms) end
    self.rounds, self.version = round, version
  end
  function Job.tasks.nap(_, ms) sleep(ms) end
  function Job.tasks.run(job)
    for round = 1, math.maxinteger do
      local began = actor.now()
      sleep(150)
      actor.step("fail", function() return nil, "as planned" end)
      sleep(150)
      sleep(500)
      actor.map("nap", { 200 })
      assert(job:report(round, actor.now() - began, core.once_instance(core.self()).run.version))
    end
  end
  actor.start(...) ]]

local c = cluster.start(0, { hub = false })
local disks = folders.new()
local nodes, addresses = {}, {}
for i, port in ipairs(free_ports(NODES)) do addresses[i] = "127.0.0.1:" .. port end
local versions = {} -- that each job's journal must have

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
  for number in ipairs(versions) do before[number] = eventually(function() return call(number, "get") end, WAIT_MS) end
  for number, version in ipairs(versions) do
    local job = eventually(function()
      local state = call(number, "get")
      return state.rounds > before[number].rounds and state
    end, WAIT_MS)
    assert(not job.wrong, job.wrong)
    assert(job.version == version, ("job %d has a journal of version %d"):format(number, job.version))
  end
end

local function begin_jobs(version)
  for _ = 1, BATCH do
    table.insert(versions, version)
    call(#versions, "begin")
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
  begin_jobs(3)
  restart(1, "stop")
  begin_jobs(3)
  restart(1, "kill", OLD)
  restart(1, "kill")
  restart(2, "stop")
  restart(3, "stop")
  begin_jobs(4)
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
print("ok", ("%d tasks have kept their sleeps through a rolling upgrade"):format(#versions))
