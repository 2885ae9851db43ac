-- Generated deploys: a release has a random fault at a random place, and an operator follows `phub ready`.
--
-- The oracle knows no kinds of failure. It only calls the children. Either the deploy stops while the old nodes still
-- serve, or all children run at its end. It excuses what `phub ready` has named as untried, and faults that come later
-- than the manual's limit. Some children also crash periodically in all releases, and the operator may ask late.
-- PHUB_SPEC_SEEDS=n runs more deploys.
local command = require "spec.support.simulated_command"
local folders = require "spec.support.folders"
local release = require "spec.app.deploy.release"
local size = require "spec.support.size"
local testing = require "phub.testing"

local random = math.random

local FIRST_SEED = require "spec.support.seed"
local SEEDS = tonumber(os.getenv "PHUB_SPEC_SEEDS") or size(8, 100)
local NODES = 3
local STABLE_MS = 5000 -- the manual's limit: a fault has to show within this time after a child has come up
local CALL_INTERVAL_MS = 1000
local WAIT_SECONDS = 90
local LONGEST_DELAY_MS = 120000 -- before the first question
local RECOVERY_MS = 70000 -- longer than a backoff, or the limit on a start
local BACKOFF_MS = 35000 -- longer than the wait of a child that keeps crashing

local function pick(list) return list[random(#list)] end

local function make_plan()
  local plan = { children = pick { "plain", "plain", "durable", "actors" }, counts = {}, crash_ms = {} }
  plan.migration = pick { "cold_swap", "hot_swap" }
  plan.handover = plan.children == "durable" or random(3) > 1
  plan.distribution = pick { "consistent_hashing", "consistent_hashing", "centralized_load_balancer", "guided" }
  if plan.children ~= "plain" then
    plan.storage = pick { "directories", "postgresql" }
    plan.sleeps = random(2) == 1
  end
  if plan.distribution == "guided" and (plan.children == "actors" or plan.storage == "postgresql") then
    plan.distribution = "consistent_hashing"
  end
  local is_bounded = plan.distribution == "consistent_hashing" and random(4) == 1
  plan.distribution_options = is_bounded and { max_load = 1.25 } or nil
  plan.has_traffic = random(3) == 1
  for _, name in ipairs(release.FUNCTIONS) do plan.counts[name] = pick { 1, 3, 8 } end
  if plan.children ~= "actors" and random(3) > 1 then
    plan.crash_ms[pick(release.FUNCTIONS)] = random(4) == 1 and random(1000, 10000) or random(10000, 32000)
  end
  return plan
end

local function make_fault(plan)
  if random(next(plan.crash_ms) and 3 or 6) == 1 then return nil end
  local fault = { how = pick { "raise", "hang", "exit" }, target = pick(release.FUNCTIONS) }
  fault.place = plan.children == "actors" and "migrate" or
    pick { "load", "start", "init", "prepare", "alter", "migrate", "message" }
  local time = random(3)
  fault.delay_ms = time == 1 and pick { 500, 2500, 8000, 15000 } or nil
  fault.lasts_ms = time == 2 and pick { 1000, 3000, 8000 } or nil
  if fault.place == "message" then plan.has_traffic = true end
  return fault
end

-- A child that is not durable first prepares a handover when it leaves the new code.
local function comes_too_late(plan, fault)
  if fault.place == "prepare" then return plan.children == "plain" or not plan.has_traffic end
  return fault.place == "message" and CALL_INTERVAL_MS + (fault.delay_ms or 0) >= STABLE_MS
end

local function describe_fields(fields)
  local parts = {}
  for key, value in pairs(fields) do
    table.insert(parts, ("%s=%s"):format(key, type(value) == "table" and describe_fields(value) or value))
  end
  table.sort(parts)
  return "{" .. table.concat(parts, " ") .. "}"
end

local Site = {}
Site.__index = Site

function Site:run(number, name, ...)
  return self.cluster[number]:run(function(fn, ...) return require "spec.app.deploy.release"[fn](...) end, name, ...)
end

function Site:check(holds, format, ...)
  if holds then return end
  local story = table.concat(self.story, "\n")
  error(("%s\n%s"):format(format:format(...), story), 2)
end

function Site:start(number, version, fault)
  local storage = self.plan.storage == "postgresql" and "postgresql://db/app" or self.folder and self.folder .. number
  self:run(number, "start", self.plan, storage, version, fault)
end

--- Restarts a node, and returns whether `phub ready` succeeds there, and the start functions that it names as untried.
function Site:restart(number, version, fault)
  local node = self.cluster[number]
  node:stop()
  node:start()
  self:start(number, version, fault)
  if self.plan.has_traffic then self:run(number, "begin_traffic", self.plan) end
  local delay_ms = random(3) > 1 and random(LONGEST_DELAY_MS) or 0
  self.cluster:sleep(delay_ms)
  local code, text = self.phub(node, { "ready", "--wait", tostring(WAIT_SECONDS) })
  table.insert(self.story, ("version %d on node %d, after %d ms: %s"):format(version, number, delay_ms, text))
  local untried = {}
  for _, name in ipairs(release.FUNCTIONS) do untried[name] = text:find("not tried: [^\n]*" .. name) ~= nil end
  return code == 0, untried
end

--- A child that crashes in all releases has to answer once between two waits for its restart.
function Site:add_counts_between_crashes(name, counts)
  local found = self:run(NODES, "await_counts", self.plan, name, BACKOFF_MS)
  for id, count in pairs(found) do counts[id] = counts[id] or count end
end

--- Returns the ids of the children of that start function that do not answer, and the counts of all that do.
function Site:find_silent(name)
  local counts, silent = self:run(NODES, "read_counts", self.plan), {}
  if self.plan.crash_ms[name] then self:add_counts_between_crashes(name, counts) end
  for number = 1, self.plan.counts[name] do
    local id = ("%s:%d"):format(name, number)
    if not counts[id] then table.insert(silent, id) end
  end
  return silent, counts
end

function Site:check_all_run(name)
  local silent = self:find_silent(name)
  if silent[1] then self.cluster:sleep(RECOVERY_MS) end
  silent = silent[1] and self:find_silent(name) or silent
  self:check(not silent[1], "%s does not run", silent[1])
end

local function open(cluster, plan, fault)
  local site = setmetatable({ cluster = cluster, plan = plan, phub = command.session(cluster) }, Site)
  site.story = { describe_fields(plan), describe_fields(fault or {}) }
  site.folder = plan.storage == "directories" and folders.new_in_memory() .. "/" or nil
  for number = 1, NODES do site:start(number, 1) end
  cluster:settle()
  for _, name in ipairs(release.FUNCTIONS) do
    for number = 1, plan.counts[name] do site:run(1, "create", plan, name, number, cluster[random(NODES)].name) end
  end
  for number = 1, plan.has_traffic and NODES or 0 do site:run(number, "begin_traffic", plan) end
  cluster:sleep(3000)
  -- Before its first crash, nothing tells such a child from one that works.
  for _, ms in pairs(plan.crash_ms) do cluster:sleep(ms + random(2 * ms)) end
  return site
end

local function keeps_states(plan) return plan.children ~= "plain" or plan.handover end

-- Naming a start function as untried must be the last resort.
local function check_tried(site, untried, own)
  local plan = site.plan
  if not keeps_states(plan) or plan.distribution == "guided" then return end
  for _, name in ipairs(release.FUNCTIONS) do
    local has_worked = plan.sleeps
    for id in pairs(own) do has_worked = has_worked or id:find(name, 1, true) end
    site:check(plan.crash_ms[name] or not (has_worked and untried[name]), "%s is untried", name)
  end
end

-- The stopped node has only its own children, and the one that it has borrowed.
local function check_old_nodes_serve(site, fault, own)
  for _, name in ipairs(release.FUNCTIONS) do
    local strangers = 0
    for _, id in ipairs((site:find_silent(name))) do
      if not own[id] then strangers = strangers + 1 end
    end
    local may_be_placed = site.plan.sleeps or site.plan.distribution_options
    local allowed = name ~= fault.target and 0 or may_be_placed and site.plan.counts[name] or 1
    site:check(strangers <= allowed, "%d children of %s on the old nodes do not run", strangers, name)
  end
end

local function take_back(site, last)
  for number = last, 1, -1 do
    site:check(site:restart(number, 3), "the rollback stops at node %d", number)
  end
  for _, name in ipairs(release.FUNCTIONS) do site:check_all_run(name) end
end

local function play(seed)
  local plan = make_plan()
  local fault = make_fault(plan)
  local cluster <close> = testing.cluster { seed = seed, nodes = NODES, timeout = 300000, delays = { network = 1 } }
  local site = open(cluster, plan, fault)
  local is_lasting = fault and not fault.lasts_ms
  local is_late = is_lasting and comes_too_late(plan, fault)
  local is_unseen = true -- so far, each node has named the faulty start function as untried
  for number = 1, NODES do
    local own = site:run(number, "list_own")
    local is_ready, untried = site:restart(number, 2, fault)
    if not is_ready then
      site:check(is_lasting, "the deploy stops at node %d without a cause", number)
      if number == 1 then check_old_nodes_serve(site, fault, own) end
      site:check(is_unseen or is_late, "the deploy has passed a node before it stops at node %d", number)
      return take_back(site, number)
    end
    if not fault then check_tried(site, untried, own) end
    is_unseen = is_unseen and fault and untried[fault.target]
  end
  for _, name in ipairs(release.FUNCTIONS) do
    local is_excused = is_lasting and name == fault.target and (is_late or is_unseen)
    if not is_excused then site:check_all_run(name) end
  end
  if fault or not keeps_states(plan) or plan.distribution == "guided" then return end
  for id, count in pairs(select(2, site:find_silent(release.FUNCTIONS[1]))) do
    local forgets = plan.children == "plain" and plan.crash_ms[id:match "^%a+"]
    site:check(forgets or count == 1, "%s has lost its state", id)
  end
end

describe("a deploy that follows phub ready", function()
  after_each(folders.remove)

  for seed = FIRST_SEED, FIRST_SEED + SEEDS - 1 do
    it("stops in time, or ends with all children running, with seed " .. seed, function()
      testing.seeds(1, play, seed)
    end)
  end
end)
