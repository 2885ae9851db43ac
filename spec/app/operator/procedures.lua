-- The procedures of doc/operations/storage.md and zones.md, with random details.
--
-- Each takes the site, and returns false if it does not apply. Otherwise it may return a function that undoes it.
-- That function is called before the next procedure, or not at all.
local random = math.random

local MOST_MEMBERS = 6
local ZONES = { "a", "b", "c" }

local function pick(list) return list[random(#list)] end

local function position_of(list, item)
  for i, each in ipairs(list) do
    if each == item then return i end
  end
end

-- A node may crash instead of leaving, provided that another one stays.
local function take_down(site, node)
  local stop = #site.members > 1 and random(3) == 1 and site.kill or site.stop
  stop(site, node)
  site:sleep(pick { 0, 500, 4000 })
end

local function restart(site, node, change)
  if random(8) == 1 then site:begin_slow_calls(pick(site.members)) end
  take_down(site, node)
  if change then change(node) end
  site:start(node)
  site:await_ready(node)
end

local function restart_all(site, change)
  for _, node in ipairs(site.members) do restart(site, node, change) end
end

-- The old cluster size applies until the last node has the new one.
local function roll_out_lower_size(site)
  local nodes = site.members
  if #nodes > 1 then site:await_ready(nodes[1], "--ignore", "zone_needed") end
  for _, node in ipairs(nodes) do
    take_down(site, node)
    site:start(node)
    site:await_ready(node, "--ignore", "zone_needed")
  end
  site:await_ready(nodes[#nodes])
end

local function add(site, nodes)
  local old = { table.unpack(site.members) }
  table.move(nodes, 1, #nodes, #old + 1, site.members)
  for _, node in ipairs(nodes) do site:start(node) end
  for _, node in ipairs(nodes) do site:await_ready(node) end
  for _, node in ipairs(old) do restart(site, node) end
end

local function remove_as_planned(site, node)
  table.remove(site.members, position_of(site.members, node))
  restart_all(site)
  take_down(site, node)
  site:forget(node, pick(site.members))
  site:await_ready(pick(site.members))
end

local function remove_after_its_loss(site, node)
  take_down(site, node)
  table.remove(site.members, position_of(site.members, node))
  site:forget(node, pick(site.members))
  roll_out_lower_size(site)
end

local function remove(site, node)
  if random(2) == 1 then site:run(node, { "drain", node.name }) end
  local steps = random(3) == 1 and remove_after_its_loss or remove_as_planned
  steps(site, node)
end

local function rename(site, old, new)
  take_down(site, old)
  site.members[position_of(site.members, old)] = new
  site.directories[new] = site.directories[old]
  new.zone = old.zone
  site:start(new)
  site:await_ready(new)
end

local function replace_directories(site, nodes)
  local old = {}
  for _, node in ipairs(nodes) do
    restart(site, node, function() old[node] = site:replace_directory(node) end)
  end
  return function()
    local left = { table.unpack(nodes) }
    while left[1] do
      restart(site, table.remove(left, random(#left)), function(node) site.directories[node] = old[node] end)
    end
  end
end

local procedures = {}

function procedures.grow(site)
  local count = math.min(random(2), MOST_MEMBERS - #site.members, #site.spares)
  if count == 0 then return false end
  local nodes = {}
  for i = 1, count do nodes[i] = site:take_spare() end
  add(site, nodes)
  return function()
    for _, node in ipairs(nodes) do
      remove(site, node)
      table.insert(site.spares, node)
    end
  end
end

-- The node returns with the directory that was forgotten.
function procedures.shrink(site)
  if #site.members == 1 then return false end
  local node = pick(site.members)
  remove(site, node)
  table.insert(site.spares, node)
  return function() add(site, { table.remove(site.spares) }) end
end

function procedures.drain(site)
  if #site.members == 1 then return false end
  local node = pick(site.members)
  for _, other in ipairs(site.members) do site:run(other, { "drain", other.name, "--undo" }) end
  site:run(node, { "drain", node.name })
  return function() site:run(node, { "drain", node.name, "--undo" }) end
end

function procedures.forget_by_mistake(site)
  if #site.members < 3 then return false end
  local index = random(#site.members)
  local node = site.members[index]
  take_down(site, node)
  site:forget(node, site.members[index % #site.members + 1])
  site:start(node)
  site:await_ready(node)
end

function procedures.replace_one(site)
  return #site.members > 1 and replace_directories(site, { pick(site.members) })
end

function procedures.replace_all(site)
  return #site.members > 1 and replace_directories(site, site.members)
end

function procedures.rename(site)
  local old, new = pick(site.members), site:take_spare()
  if not new then return false end
  rename(site, old, new)
  table.insert(site.spares, old)
  return function()
    rename(site, new, table.remove(site.spares))
    table.insert(site.spares, new)
  end
end

function procedures.change_zones(site)
  local old = {}
  local count = random(0, #ZONES)
  restart_all(site, function(node)
    old[node] = node.zone
    node.zone = count > 0 and ZONES[random(count)] or nil
  end)
  return function() restart_all(site, function(node) node.zone = old[node] end) end
end

function procedures.restart_after_outage(site)
  for _, node in ipairs(site.members) do take_down(site, node) end
  local left = { table.unpack(site.members) }
  while left[1] do
    site:start(table.remove(left, random(#left)))
    site:sleep(pick { 0, 500, 4000 })
  end
  site:await_ready(site.members[1])
end

return procedures
