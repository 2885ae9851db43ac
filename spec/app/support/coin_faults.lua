-- Takes joint backups of coins.lua while its three nodes crash, pause, restart and lose their disks.
-- The site is one of coin_site.lua, or a simulated one with the same methods. All choices come from math.random.
local folders = require "spec.support.folders"

local coin_faults = {}

local HOLDS_MS = { 0, 30, 300, 1500, 3000 }

local function shuffled(list)
  for i = #list, 2, -1 do
    local j = math.random(i)
    list[i], list[j] = list[j], list[i]
  end
  return list
end

local Run = {}
Run.__index = Run

--- Begins a backup, which runs beside the next events.
function Run:begin_backup(node, seconds)
  local file = ("%s/%d.phub"):format(self.folder, #self.attempts + 1)
  local finish = self.site:command(node, { "backup", file, "--timeout", tostring(seconds) })
  table.insert(self.attempts, { file = file, finish = finish, least = self.least, fault = self.fault })
end

function Run:hold()
  local running = {}
  for i = 1, 3 do running[#running + 1] = self.site:is_up(i) and i ~= self.paused and i or nil end
  if running[1] then self:begin_backup(running[math.random(#running)], 3) end
  self.site:sleep(HOLDS_MS[math.random(#HOLDS_MS)] * (0.7 + 0.6 * math.random()))
end

function Run:restart(nodes)
  for _, i in ipairs(nodes) do
    self:hold()
    self.site:start(i)
  end
end

function Run:crash(nodes)
  for _, i in ipairs(nodes) do self.site:kill(i) end
  self:restart(nodes)
end

function Run:stop(nodes)
  self.site:stop(nodes)
  self:restart(nodes)
end

function Run:pause(i)
  self.site:pause(i)
  self.paused = i
  self:hold()
  self.paused = nil
  self.site:resume(i)
end

local FAULTS = {}

function FAULTS.kill(run, nodes) run:crash { nodes[1] } end

function FAULTS.kill_two(run, nodes) run:crash { nodes[1], nodes[2] } end

function FAULTS.outage(run, nodes) run:crash(nodes) end

function FAULTS.pause(run, nodes) run:pause(nodes[1]) end

function FAULTS.stop_all(run, nodes) run:stop(nodes) end

function FAULTS.rolling(run, nodes)
  for _, i in ipairs(nodes) do
    run:stop { i }
    run.site:heal()
  end
end

function FAULTS.disk(run, nodes)
  run.site:kill(nodes[1])
  for _, hub in ipairs { "actors", "grid" } do
    if not run.site.urls[hub] then folders.remove_tree(run.site:storage(hub, nodes[1])) end
  end
  run:restart { nodes[1] }
end

function FAULTS.database(run)
  run.postgres:crash()
  run:hold()
  run.postgres:start()
end

function FAULTS.storm(run, nodes)
  run.site:kill(nodes[1])
  run:pause(nodes[2])
  run.site:start(nodes[1])
  run:stop { nodes[3] }
  run:crash { nodes[2] }
end

--- Runs `count` different faults, or all. Returns the backups that have succeeded, each with its `file`, its `fault`,
--- and the books that were acknowledged before it as `least`. The last one is of the healed cluster.
function coin_faults.run(site, count, postgres)
  local run = setmetatable({ site = site, postgres = postgres, folder = folders.new(), attempts = {} }, Run)
  local names = {}
  for name in pairs(FAULTS) do names[#names + 1] = (name ~= "database" or postgres) and name or nil end
  table.sort(names)
  site:heal()
  site:call(1, "toss")
  local backups = {}
  local function collect()
    for _, attempt in ipairs(run.attempts) do
      if not attempt.code then
        attempt.code, attempt.text = attempt.finish()
        if attempt.code == 0 then table.insert(backups, attempt) end
      end
    end
  end
  for _, name in ipairs { table.unpack(shuffled(names), 1, math.min(count or #names, #names)) } do
    run.fault = name
    run.least = site:call(1, "count")
    run:hold()
    FAULTS[name](run, shuffled { 1, 2, 3 })
    site:heal()
    collect()
  end
  run.fault = "none"
  run.least = site:call(1, "count")
  run:begin_backup(math.random(3), 60)
  collect()
  local last = run.attempts[#run.attempts]
  assert(last.code == 0, "a healthy cluster gives no backup: " .. last.text)
  for _, backup in ipairs(backups) do
    local has_both = backup.text:find "hub actors is backed up" and backup.text:find "hub grid is backed up"
    assert(has_both, ("a backup during %s lacks a hub: %s"):format(backup.fault, backup.text))
  end
  return backups
end

--- Calls `check` for `count` random backups, or for all.
function coin_faults.check_some(backups, count, check)
  for _, backup in ipairs { table.unpack(shuffled(backups), 1, math.min(count or #backups, #backups)) } do
    local ok, problem = pcall(check, backup)
    assert(ok, ("a backup during the fault %s: %s\n%s"):format(backup.fault, tostring(problem), backup.text))
  end
end

return coin_faults
