-- extra: a random suite
-- Random histories of tasks and maps on three nodes, with crashes, partitions, deploys, cancels, deletes and re-creations.
-- The invariants of exactly_once are checked throughout (spec/app/support/invariants.lua), and all code is rehearsed.
--
-- Each task reports its steps to a ledger of its own, which is judged at the end. An owner notes each call that has
-- passed the fence although the owner has cancelled the task, or has never started it.
--
-- PHUB_SPEC_SEEDS=n: the number of runs with each storage.
local actor = require "phub.actor"
local folders = require "spec.support.folders"
local hidden_actors = require "spec.app.support.hidden_actors"
local invariants = require "spec.app.support.invariants"
local phub = require "phub"
local testing = require "phub.testing"

local SEEDS = tonumber(os.getenv "PHUB_SPEC_SEEDS") or os.getenv "PHUB_SPEC_FULL" and 20 or 1
local OWNERS, FAULTS, FRONT, PATIENCE_MS = 3, 8, 4, 900000

-- ---- The program

local function declare_ledger()
  local Ledger = actor("ledger", { state = { events = {}, running = 0, most = 0 } })
  function Ledger:add(event, change)
    self.events[event], self.running = (self.events[event] or 0) + 1, self.running + (change or 0)
    self.most = math.max(self.most, self.running)
  end
  function Ledger:fault(text) self.wrong = text end
  function Ledger:get() return self end
  return Ledger
end

local function declare_owner(Ledger)
  local Owner = actor("owner", { state = { ids = {} }, sleep_after = 2000 })
  function Owner:start(name, plan) self.ids[name] = actor.task("work", name, plan) end
  function Owner:cancel(name)
    local was_listed = actor.cancel_task(self.ids[name])
    self.ids[name] = nil
    return was_listed
  end
  function Owner.remove() actor.delete() end
  function Owner:touch(name, event)
    local ledger = Ledger(name, { cast = true })
    if self.ids[name] then ledger:add(event) else ledger:fault(event .. " has passed the fence") end
  end
  function Owner.count_records() return hidden_actors.count_records() end
  return Owner
end

local function declare()
  local Ledger = declare_ledger()
  local Owner = declare_owner(Ledger)

  local function work(owner, name, plan)
    local items = {}
    for index, ms in ipairs(plan.items) do items[index] = { name = name, index = index, ms = ms } end
    phub.process.sleep(plan.ms)
    _G.assert(owner:touch(name, "call"))
    for index, result in ipairs((actor.map("item", items, { limit = plan.limit }))) do
      if result ~= -index then Ledger(name):fault "the results are out of order" end
    end
    Owner(actor.name(), { cast = true }):touch(name, "cast")
  end

  function Owner.tasks.work(owner, name, plan)
    Ledger(name):add "begin"
    local ok, err = pcall(work, owner, name, plan)
    if not ok and err.code ~= "cancelled" then error(err) end
    if not ok then phub.process.sleep(300) end -- a second interruption would end the task without "undone"
    Ledger(name):add(ok and "done" or "undone")
  end

  function Owner.tasks.item(owner, item)
    local ledger = Ledger(item.name)
    ledger:add("item " .. item.index, 1)
    local ok, err = pcall(function()
      actor.step("work", function() phub.process.sleep(item.ms // 10) end)
      phub.process.sleep(item.ms)
      if item.index % 2 == 0 then return owner:touch(item.name, "touch " .. item.index) end
      Owner(actor.name(), { cast = true }):touch(item.name, "touch " .. item.index)
    end)
    ledger:add("end of item " .. item.index, -1)
    return ok and -item.index or error(err)
  end
end

local function serve(storage)
  invariants.trace()
  declare()
  local number = tonumber(phub.node.self():match "%d+")
  local own = number ~= FRONT and storage .. "/" .. number or nil
  actor.start { cluster_size = 3, runs_children = number ~= FRONT,
    storage = storage:find "^postgresql:" and storage or own }
end

-- ---- The clients

local function random_plan()
  local plan = { ms = math.random(4) == 1 and math.random(20000) or math.random(0, 500), limit = math.random(3),
    items = {} }
  for index = 1, math.random(0, 6) do plan.items[index] = math.random(0, 3000) end
  return plan
end

local function drive(owner_name)
  local live = {}
  for number = 1, math.huge do
    local owner = actor "owner"(owner_name, { key = "k" .. number, timeout = PATIENCE_MS })
    local choice = math.random(12)
    if choice == 1 then
      _G.assert(owner:remove())
      for _, name in ipairs(live) do _G.plans[name].may_be_cancelled = true end
      live = {}
    elseif choice <= 5 and live[1] then
      local name = table.remove(live, math.random(math.max(#live - 2, 1), #live))
      local was_listed, err = owner:cancel(name)
      _G.plans[name].may_be_cancelled = _G.assert(not err, err) and was_listed
    else
      local name = owner_name .. "/" .. number
      _G.plans[name], live[#live + 1] = random_plan(), name
      _G.assert(owner:start(name, _G.plans[name]))
    end
    if _G.must_stop then return end
    phub.process.sleep(math.random(3) == 1 and 0 or math.random(8000))
  end
end

local function start_clients()
  _G.plans, _G.results = {}, {}
  for number = 1, OWNERS do
    phub.process.spawn(function() _G.results[number] = select(2, pcall(drive, "o" .. number)) or "ok" end)
  end
end

local function collect()
  local records = {}
  for name, plan in pairs(_G.plans) do plan.ledger = _G.assert(actor "ledger"(name):get()) end
  for number = 1, OWNERS do records[number] = _G.assert(actor "owner"("o" .. number):count_records()) end
  return _G.plans, _G.results, records
end

-- ---- The verdict

local function judge(name, plan)
  local ledger, events = plan.ledger, plan.ledger.events
  local function check(holds, text) assert(holds, ("task %s: %s"):format(name, text)) end
  check(not ledger.wrong, ledger.wrong)
  for event, count in pairs(events) do check(count == 1, event .. " has happened twice") end
  check(events.begin, "has not begun")
  check(ledger.running == 0, "an item has not ended")
  check(ledger.most <= plan.limit, "has exceeded its limit")
  check(events.done ~= events.undone, "has not ended exactly once")
  for index = 2, #plan.items do
    check(events["item " .. index - 1] or not events["item " .. index], "has left out an item")
  end
  if plan.may_be_cancelled then return end
  check(events.done and events.call and events.cast, "is incomplete")
  for index = 1, #plan.items do check(events["touch " .. index], "has lost a message of item " .. index) end
end

local function deploy(cluster)
  for number = 1, 3 do
    cluster[number]:stop()
    cluster[number]:start()
    cluster:sleep(math.random(3000))
  end
end

local function run(seed, storage)
  math.randomseed(seed)
  local cluster <close> = testing.cluster { nodes = FRONT, rehearse = true, timeout = PATIENCE_MS,
    node = { heartbeat_timeout = 2000 }, setup = function() serve(storage) end }
  local checker = invariants.watch(cluster)
  cluster[FRONT]:run(start_clients)
  for fault = 1, FAULTS do
    cluster:slow(1, math.random(2, 40))
    cluster:sleep(math.random(5000))
    local node = math.random(3)
    if fault == 3 then
      deploy(cluster)
    elseif fault % 2 == 0 then
      cluster[node]:kill()
      cluster:sleep(math.random(3000))
      cluster[node]:start()
    else
      cluster:cut({ node }, { node % 3 + 1, (node + 1) % 3 + 1, FRONT, "database" })
      cluster:sleep(math.random(10000))
      cluster:heal()
    end
  end
  cluster[FRONT]:run(function() _G.must_stop = true end)
  cluster:heal()
  cluster:sleep(240000)
  for number = 1, 3 do assert.equal("", table.concat(cluster[number]:run(hidden_actors.describe), "\n")) end
  local plans, results, records = cluster[FRONT]:run(collect)
  assert.same({ { "ok", "ok", "ok" }, { 0, 0, 0 } }, { results, records })
  assert.is_not_nil(next(plans))
  for name, plan in pairs(plans) do judge(name, plan) end
  assert.is_nil(cluster:log():match "[^\n]*is suspended[^\n]*")
  assert.is_not_nil(next(checker.checks))
end

local STORAGES = { directories = folders.new, PostgreSQL = function() return "postgresql://simulated" end }

describe("tasks and maps under random faults", function()
  after_each(folders.remove)

  for name, new_storage in pairs(STORAGES) do
    it("take effect once, stay behind the fence and leave nothing, with " .. name, function()
      testing.seeds(SEEDS, function(seed) run(seed, new_storage()) end)
    end)
  end
end)
