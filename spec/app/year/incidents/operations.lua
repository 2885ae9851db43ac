-- What operators do.
local audit = require "spec.app.year.checks.audit"
local backups = require "spec.app.year.checks.backups"
local command = require "spec.app.year.world.command"
local restarts = require "spec.app.year.incidents.restarts"
local workspace = require "spec.support.workspace"

local function draw_deploy(is_edited)
  return function(random, settings)
    local count = random:one_in(4) and random:between(1, settings.nodes) or settings.nodes
    return { nodes = random:sample(count, settings.nodes), pause = random:around { 100, 1000, 5000 },
      is_edited = is_edited, has_bug = is_edited and random:one_in(3) }
  end
end

local function deploy(event, given)
  local variant = event.site.hosts[given.nodes[1]].installed.variant + (given.is_edited and 1 or -1)
  event.life.version = event.life.version + 1
  local code = { is_edited = given.is_edited, has_bug = given.has_bug, variant = variant, version = event.life.version }
  restarts.deploy(event, given.nodes, code, given.pause)
end

-- Without an earlier backup, the operator takes one first.
local function find_backup(event) return event.life.backup or backups.try(event, 1) or event:skip() end

-- Starts all nodes with empty directories, or with those of this backup.
local function replace_directories(event, backup)
  local site = event.site
  event.life.may_lack_records = true
  for node = 1, event.settings.nodes do
    restarts.take_down(event, node, "crash")
    workspace.remove(site:directory(node))
  end
  for node = 1, backup and event.settings.nodes or 0 do
    local output = command(site, nil, "restore", backup.path, "--storage", site:directory(node))
    if output.code ~= 0 then event.life:fail("progress: a directory is not restored: %s", output.text) end
  end
  event:in_parallel(event.settings.nodes, function(node) restarts.bring_back(event, node) end)
end

-- After a failure, the manual has the operator begin again.
local function restore_online(event, given, backup)
  replace_directories(event)
  audit.await_ready(event)
  local output = restarts.disturb(event, given, function() return event:command("restore", backup.path) end)
  if output.code == 0 then return end
  replace_directories(event)
  audit.succeed(event, "restore", backup.path)
end

local function restore_offline(event, given, backup)
  replace_directories(event, backup)
  restarts.disturb(event, given, function() end)
end

-- A node that has missed the founding is no voter yet. The manual has the operator ask that node, since the others may
-- be ready without it.
local function await_admission(event, nodes)
  for _, node in ipairs(nodes) do
    event:poll(("the admission of node %d"):format(node), function()
      return command(event.site, node, "ready", "--wait", "5").code == 0
    end)
  end
end

local function restore_cluster(event, given)
  local life, backup = event.life, find_backup(event)
  life:cancel_events(event)
  life.service.first_event = event.number
  if backup.is_doubtful then life.ledger.first_event = event.number end
  life.ledger.logs = table.move(backup.logs, 1, event.settings.accounts, 1, {})
  if given.is_offline then
    restore_offline(event, given, backup)
  else
    restore_online(event, given, backup)
  end
  life.symptoms = {}
  life.has_alarm = false
  event.faults:trust_disks()
  audit.await_ready(event)
  if given.is_offline then await_admission(event, given.nodes) end
end

-- The service goes on judging earlier events: no timer may fire again, or after its cancel.
local function restore_account(event, given)
  local life, backup = event.life, find_backup(event)
  local log = backup.logs[given.account]
  if not log or event.faults.is_beyond_promise then event:skip() end
  local id = "account:" .. given.account
  life:cancel_events(event, function(other) return other.actors[id] or other.called[id] end)
  life.ledger.restored_by[given.account] = event.number
  local function restore()
    return event:command("restore", backup.path, "--yes", "--replace", "--skip-overdue", "--only", id)
  end
  if restarts.disturb(event, given, restore).code ~= 0 then
    audit.succeed(event, "restore", backup.path, "--yes", "--replace", "--timers", "skip", "--only", id)
  end
  life.ledger.logs[given.account] = log
  life.ledger:call(event, given.account, "read")
end

---@type year.entry[]
return {
  { name = "deploys", draw = draw_deploy(true), run = deploy, takes_nodes = true },
  { name = "rollbacks", draw = draw_deploy(false), run = deploy, takes_nodes = true, rarity = 3 },
  {
    name = "inspections",
    is_exclusive = true,
    draw = function(random) return { accepts = not random:one_in(3) } end,
    run = function(event, given) audit.inspect(event, given.accepts) end,
  },
  {
    name = "backups",
    storage = "directories", -- those of PostgreSQL are SQL, which the simulated database lacks
    draw = function() return {} end,
    run = function(event) backups.take(event, 2 * event.PATIENCE) end,
  },
  {
    name = "restores",
    storage = "directories",
    rarity = 5,
    is_exclusive = true,
    draw = function(random, settings)
      local given = restarts.draw_disturbance(random, settings)
      given.is_offline = random:one_in(2)
      return given
    end,
    run = restore_cluster,
  },
  {
    name = "restores of one actor",
    storage = "directories",
    rarity = 5,
    is_exclusive = true,
    draw = function(random, settings)
      local given = restarts.draw_disturbance(random, settings)
      given.account = random:between(1, settings.accounts)
      return given
    end,
    run = restore_account,
  },
}
