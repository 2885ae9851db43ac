-- extra: a random suite
-- Generated tasks are edited, and then move between nodes with the old and the new code at random moments.
-- PHUB_SPEC_SEEDS sets the number of clusters.
local actor = require "phub.actor"
local edited_tasks = require "spec.app.support.edited_tasks"
local first_seed = require "spec.support.seed"
local process = require "phub.process"
local testing = require "phub.testing"

local SEEDS = tonumber(os.getenv "PHUB_SPEC_SEEDS") or 1
local MINUTE = 60000
local TASKS, RUNS, RESTARTS = 30, 3, 6
local CLOCK_MS = 20 -- for rounding

local has_followed, names_of = edited_tasks.has_followed, edited_tasks.names_of

local function write_program(file, edits, version)
  local tasks = {}
  for name, edit in pairs(edits) do tasks[name] = edit[version] end
  local out <close> = assert(io.open(file, "w"))
  out:write(edited_tasks.program(tasks))
end

local function begin_jobs(jobs)
  for _, job in ipairs(jobs) do process.spawn(function() actor "job"(job.name, { key = "k" }):begin(job.task) end) end
end

local function read_outcomes(names)
  local outcomes = {}
  for _, name in ipairs(names) do outcomes[name] = actor "job"(name):result() end
  return outcomes
end

-- The ids of the jobs that are suspended on this node, or whose task or item is.
local function list_suspended()
  local ids = {}
  for _, child in ipairs(require "phub.app.once".stuck()) do
    if child.suspended then table.insert(ids, child.owner or child.id) end
  end
  return ids
end

local function total_sleep(operations)
  local schedule = edited_tasks.schedule(operations)
  return schedule[#schedule].at
end

-- Returns the jobs with their `effects`, and with their `times` if they have ended. All nodes end with `version`.
local function simulate(seed, version)
  math.randomseed(seed)
  local edits, longest = {}, 0
  for i = 1, TASKS do
    local edit = edited_tasks.new(seed * TASKS + i, true)
    edits["t" .. i] = edit
    longest = math.max(longest, total_sleep(edit.marked))
  end
  local file = os.tmpname()
  finally(function() os.remove(file) end)
  write_program(file, edits, "old")
  local now
  local http, effects = edited_tasks.service(function() return now() end)
  local cluster <close> = testing.cluster { nodes = 3, seed = seed, actors = file, http = http, rehearse = true }
  local offset = cluster[1]:run(function() return actor.now() end) - cluster:now()
  function now() return cluster:now() + offset end

  local function restart(node, code)
    write_program(file, edits, code)
    if math.random(3) == 1 then node:kill() else node:stop() end
    cluster:sleep(math.random(15000))
    node:start()
    cluster:settle()
  end

  local jobs, names = {}, {}
  for round = 1, RESTARTS do
    local node = math.random(3)
    local batch = {}
    for i = 1, round <= RUNS and TASKS or 0 do
      batch[i] = { name = ("t%d-%d"):format(i, round), task = "t" .. i, edit = edits["t" .. i], began = now() }
      table.insert(jobs, batch[i])
      table.insert(names, batch[i].name)
    end
    cluster[node % 3 + 1]:run(begin_jobs, batch)
    cluster:sleep(2 * MINUTE * math.random(0, 1) + math.random(800)) -- tasks act at multiples of two minutes
    restart(cluster[node], round % 3 == 0 and "old" or version)
  end
  for _, node in ipairs(cluster) do restart(node, version) end
  cluster:sleep(longest + MINUTE)

  local outcomes = cluster[1]:run(read_outcomes, names)
  for _, job in ipairs(jobs) do
    job.effects = effects[job.name] or {}
    job.times = outcomes[job.name]
    job.title = ("seed %d, job %s:\n%s\n%s"):format(seed, job.name, edited_tasks.body(job.edit.marked))
  end
  local suspended = {}
  for _, node in ipairs(cluster) do
    for _, id in ipairs(node:run(list_suspended)) do suspended[id] = true end
  end
  return jobs, cluster:log(), suspended
end

-- The earliest time of each effect in either version. A replay may skip the brief sleeps that only one of them has.
-- Without a marker, a task of either version may call a method or an item of the other.
local function earliest_times(edit)
  local earliest = {}
  for _, version in ipairs { "old", "new" } do
    local operations = {}
    for _, operation in ipairs(edit.marked) do
      local is_brief = operation.ms and operation.ms < MINUTE
      local is_shared = not operation.only or operation.place
      if is_shared or operation.only == version and not is_brief then table.insert(operations, operation) end
    end
    for _, effect in ipairs(edited_tasks.schedule(operations)) do
      earliest[effect.name] = math.min(earliest[effect.name] or math.huge, effect.at)
    end
  end
  return earliest
end

local function check_readings(job)
  local made = 0
  for _, operation in ipairs(job.edit.marked) do
    local previous, following = job.effects[made], job.effects[made + 1]
    local time = job.times[operation.name]
    if time then
      assert(time >= (previous and previous.at or job.began) - CLOCK_MS, job.title .. "has read too early a time")
      assert(time <= following.at + CLOCK_MS, job.title .. "has read too late a time")
    elseif following and following.name == operation.name then
      made = made + 1
    end
  end
end

for seed = first_seed, first_seed + SEEDS - 1 do
  describe(("an edited task (seed %d)"):format(seed), function()
    it("ends with the effects and the sleeps of one version, if the edit has a marker", function()
      local jobs, log = simulate(seed, "marked")
      local followed = {}
      for _, job in ipairs(jobs) do
        assert(job.times, job.title .. "has not ended")
        local is_old, is_new = has_followed(job, job.edit.old), has_followed(job, job.edit.new)
        assert(is_old or is_new, job.title .. "has made " .. names_of(job.effects))
        if is_old ~= is_new then followed[is_old and "old" or "new"] = true end
      end
      assert.same({ old = true, new = true }, followed)
      assert.is_nil(log:match "[^\n]*its sleeps differ[^\n]*")
    end)

    it("keeps its numbers, is early only by edited brief sleeps, and ends unless it is suspended", function()
      local jobs, _, suspended = simulate(seed, "new")
      local open = 0
      for _, job in ipairs(jobs) do
        local earliest = earliest_times(job.edit)
        for _, effect in ipairs(job.effects) do
          assert(earliest[effect.name], job.title .. "has repeated " .. effect.name)
          assert(effect.at - job.began >= earliest[effect.name] - CLOCK_MS, job.title .. "early: " .. effect.name)
          earliest[effect.name] = nil
        end
        assert(edited_tasks.has_kept_draws(job.effects), job.title .. "has changed a number")
        assert.equal(not job.times, suspended["job:" .. job.name] == true, job.title)
        if job.times then check_readings(job) else open = open + 1 end
      end
      assert.is_true(open < #jobs)
    end)
  end)
end
