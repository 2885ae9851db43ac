-- What happens to directories, within the promise and beyond it.
local availability = require "spec.app.year.checks.availability"
local damage_files = require "spec.app.support.damage_files"
local folders = require "spec.support.folders"
local restarts = require "spec.app.year.incidents.restarts"
local thresholds = require "spec.app.year.thresholds"
local uv = require "luv"
local workspace = require "spec.support.workspace"

local function erase(event, node)
  event.site.cluster:note("loses its disk", node)
  event.life.may_lack_records = true
  workspace.remove(event.site:directory(node))
end

local function damage(event, node)
  math.randomseed(event.random:seed())
  damage_files(event.site, node)
end

-- The promise relies on some node that remembers each actor, so one disk always stays good. Returns the
-- nodes whose disks can be harmed now.
local function mark_disks(event, given)
  local faults, is_chosen, has_good_disk = event.faults, {}, false
  local nodes = {}
  for _, node in ipairs(given.nodes) do
    local state = event.site.hosts[node].state
    is_chosen[node] = not faults.bad_disks[node] and (state == "up" or state == "down")
    if is_chosen[node] then table.insert(nodes, node) end
  end
  if not nodes[1] then event:skip() end
  for node = 1, event.settings.nodes do
    if not is_chosen[node] and not faults.bad_disks[node] then has_good_disk = true end
  end
  local is_tolerated = faults:is_one_zone(is_chosen)
  if not has_good_disk or not is_tolerated and not given.is_reckless then event:skip() end
  if not is_tolerated then faults.is_beyond_promise = true end
  for _, node in ipairs(nodes) do faults.bad_disks[node] = event.number end
  faults:note_change()
  return nodes
end

-- The disks count as good once the operator's commands have succeeded. If they fail, the next audit insists on them.
local function confirm_repair(event, nodes, needs_verification)
  local faults = event.faults
  event.ended = event:now()
  event:await(function() return faults:is_calm() end)
  local changed_at = faults.changed_at
  if needs_verification and event:command "verify".code ~= 0 then return end
  event:sleep(1000)
  if event:command("ready", "--wait", "5").code ~= 0 or faults.is_beyond_promise then return end
  if faults.changed_at > changed_at then return confirm_repair(event, nodes, needs_verification) end
  for _, node in ipairs(nodes) do
    if faults.bad_disks[node] == event.number then faults.bad_disks[node] = nil end
  end
end

-- A node that is down already stays so until its own fault ends. Without `how`, a running node keeps running.
local function harm_disks(harm)
  return function(event, given)
    local nodes, down = mark_disks(event, given), {}
    for _, node in ipairs(nodes) do
      if given.how and restarts.take_down(event, node, given.how) then table.insert(down, node) end
      harm(event, node)
    end
    if down[1] then availability.endure(event, given.ms) else event:sleep(given.ms) end
    event:in_parallel(#down, function(i) restarts.bring_back(event, down[i]) end)
    confirm_repair(event, nodes, harm == damage)
  end
end

local function draw_disk(ways)
  return function(random, settings)
    return { nodes = random:sample(1, settings.nodes), how = random:pick(ways), is_reckless = random:one_in(6),
      ms = thresholds.fault(random, settings) }
  end
end

local function spoil_rows(site, node, account)
  local path = site:path(node)
  if not uv.fs_stat(path) then return end
  folders.write(path, (folders.read(path):gsub("%[paper of " .. account .. "%]", string.upper)))
end

---@type year.entry[]
return {
  {
    name = "lost disks",
    takes_nodes = true,
    storage = "directories",
    draw = draw_disk { "crash", "stop" },
    run = harm_disks(erase),
  },
  {
    name = "damaged disks",
    takes_nodes = true,
    storage = "directories",
    draw = draw_disk { "crash", "stop", false },
    run = harm_disks(damage),
  },
  {
    name = "lost zones",
    takes_nodes = true,
    storage = "directories",
    rarity = 10,
    configure = function(settings)
      settings.nodes = 5
      settings.zones = { "a", "b", "c" }
    end,
    draw = function(random, settings)
      return { nodes = random:pick { { 1, 4 }, { 2, 5 }, { 1, 4 }, { 2, 5 }, { 3 } }, how = "crash",
        is_reckless = random:one_in(6), ms = thresholds.fault(random, settings) }
    end,
    run = harm_disks(erase),
  },
  {
    name = "two lost disks",
    takes_nodes = true,
    storage = "directories",
    rarity = 6,
    draw = function(random, settings)
      return { nodes = random:sample(2, settings.nodes), how = "crash", is_reckless = true,
        ms = thresholds.fault(random, settings) }
    end,
    run = harm_disks(erase),
  },
  {
    name = "damage to all copies",
    storage = "directories",
    rarity = 8,
    is_exclusive = true,
    draw = function(random, settings) return { account = random:between(1, settings.accounts) } end,
    run = function(event, given)
      event.faults.is_beyond_promise = true
      event:in_parallel(event.settings.nodes, function(node) restarts.take_down(event, node, "stop") end)
      for node = 1, event.settings.nodes do spoil_rows(event.site, node, given.account) end
      event:in_parallel(event.settings.nodes, function(node) restarts.bring_back(event, node) end)
    end,
  },
}
