-- Generated histories: jobs finish at random moments around their moves and restarts. None may run again.
local phub = require "phub"
local size = require "spec.support.size"
local testing = require "phub.testing"

local FIRST_SEED = require "spec.support.seed"
local SEEDS = tonumber(os.getenv "PHUB_SPEC_SEEDS") or size(30, 400)
local JOBS = 24
local WINDOW_MS = 600 -- for the moves and the ends

-- A plain process that finishes soon after it has taken over a state, or when it is told to.
local function start_process(state)
  local process = phub.process
  return process.spawn_link(function()
    local message = process.receive()
    while message[2] == "send_handover_state" do
      process.send(message[3], { "process_hub", "handover", message[4], { state = "last step", opts = message[5] } })
      message = process.receive()
    end
    if message[2] == "handover" then
      process.send(message[4].opts.confirmation_receiver, { "process_hub", "handover_confirmed", message[3] })
      process.sleep(state.opening)
    end
    process.send(state.judge, state.id)
  end)
end

local function setup(plan)
  local job = {}
  function job.start(state) return phub.gen_server.start_link(job, state) end
  function job.init(state)
    phub.process.trap_exit(true)
    phub.process.sleep(state.opening)
    return state
  end
  function job.handle_call(state) return state.kind ~= "saves" or assert(phub.process.save(1)) end
  function job.handle_info(state)
    phub.process.send(state.judge, state.id)
    return phub.gen_server.stopping "normal"
  end
  function job.terminate(state) phub.process.sleep(state.closing) end
  job.start_process = start_process
  package.loaded.job = job
  local tolerance = phub.strategy.partition_tolerance
  assert(phub.start_link {
    hub_id = "h",
    storage = plan.has_database and "postgresql://simulated/test" or nil,
    migration_strategy = phub.strategy.migration[plan.migration] {
      handover = plan.handover, confirm_handover = plan.confirms,
    },
    partition_tolerance_strategy = plan.quorum and tolerance.static_quorum { quorum_size = plan.quorum },
  })
end

local function start_jobs(jobs)
  local finished = {}
  package.loaded.job.finished = finished
  local judge = phub.process.spawn(function()
    while true do table.insert(finished, phub.process.receive()) end
  end)
  for _, job in ipairs(jobs) do
    local state = { id = job.id, judge = judge, kind = job.kind, opening = job.opening, closing = job.closing }
    local spec = { id = job.id, restart = "transient", start = { "job", "start", { state } } }
    spec.durable = job.kind == "durable"
    if job.kind == "process" then
      spec.start[2] = "start_process"
      assert(phub.start_child("h", spec, { awaitable = true, timeout = 30000 }):await().status == "ok")
    else
      assert(phub.call("h", spec, "work", { timeout = 30000 }))
    end
  end
end

local function move_and_finish(jobs, names)
  local function at(ms, fn, ...)
    phub.process.spawn(function(...)
      phub.process.sleep(ms)
      fn(...)
    end, ...)
  end
  for _, job in ipairs(jobs) do
    for _, move in ipairs(job.moves) do
      if names[move.to] then
        at(move.at, phub.migrate_child, "h", job.id, names[move.to])
      else
        at(move.at, phub.restart_child, "h", job.id)
      end
    end
    at(job.ends_at, phub.send, "h", job.id, "finish")
  end
end

-- A job may have missed its order, but not once it has finished.
local function find_survivors()
  local survivors, has_finished = {}, {}
  for _, id in ipairs(package.loaded.job.finished) do
    if has_finished[id] or phub.child_lookup("h", id) then table.insert(survivors, id) end
    has_finished[id] = true
  end
  return survivors, #package.loaded.job.finished
end

local function pick(...) return (select(math.random(select("#", ...)), ...)) end

local function draw(seed)
  math.randomseed(seed)
  local plan = {
    has_database = pick(true, false), migration = pick("hot_swap", "cold_swap"), network = pick(0.2, 2, 10),
    event = pick("nothing", "drain", "join", "leave"), event_at = math.random(WINDOW_MS), jobs = {},
  }
  plan.handover = pick(true, false)
  if plan.migration == "hot_swap" then plan.confirms = pick(true, false) end
  -- Replicas cannot commit without a quorum.
  plan.quorum = pick(nil, plan.has_database and 3 or 2)
  for i = 1, JOBS do
    local job = { id = "job" .. i, opening = pick(0, 0, 50), closing = pick(0, 20, 300), moves = {} }
    job.kind = pick("plain", "plain", "saves", "durable", "process")
    for m = 1, math.random(0, 3) do job.moves[m] = { at = math.random(WINDOW_MS), to = math.random(4) } end
    job.ends_at = job.moves[1] and job.moves[1].at + pick(0, 5, 30, 100, 330) or math.random(WINDOW_MS)
    plan.jobs[i] = job
  end
  return plan
end

local EVENTS = {
  nothing = function() end,
  drain = function(cluster) cluster[2]:run(function() phub.process.spawn(phub.drain, "h") end) end,
  join = function(cluster) cluster:add() end,
  leave = function(cluster)
    cluster[2]:stop()
    cluster:sleep(1000)
    cluster[2]:start()
  end,
}

for seed = FIRST_SEED, FIRST_SEED + SEEDS - 1 do
  it("no finished job runs again, with seed " .. seed, function()
    local plan = draw(seed)
    local cluster <close> = testing.cluster {
      seed = seed, nodes = 3, timeout = 200000, delays = { network = plan.network, sync = 1 },
      setup = function() setup(plan) end,
    }
    cluster[1]:run(start_jobs, plan.jobs)
    cluster[1]:run(move_and_finish, plan.jobs, { cluster[1].name, cluster[2].name, cluster[3].name })
    cluster:sleep(plan.event_at)
    EVENTS[plan.event](cluster)
    cluster:sleep(30000)
    local survivors, finished = cluster[1]:run(find_survivors)
    assert.same({}, survivors)
    assert.is_true(finished > 0)
  end)
end
