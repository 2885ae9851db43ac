-- Takes nodes down and brings them back, for the incidents.
local restarts = { STALL_MS = 2000 } -- long enough for other nodes to replace a slow replica

local RETRY_MS, LONG_WAIT_MS = 5000, 1200000

---@alias year.how "crash"|"stop"|"pause"|"stall"  a stall ends with a crash

local function is_cut_from_database(faults, node)
  local fault = faults.active.database
  return fault ~= nil and fault.nodes ~= nil and fault.nodes[1] == node
end

local function lacks_database(faults, node)
  local fault = faults.active.database
  return fault ~= nil and fault.is_total or is_cut_from_database(faults, node)
end

-- An actor's first write still reaches its replica, and later ones wait for that commit. So each account of the event
-- gets a first write that does not matter.
local function stall(event, node)
  event.site:stall(node)
  for account = 1, event.settings.accounts do
    local id = "account:" .. account
    if event.actors[id] then event:spawn(function() event:try(node, id, nil, "touch") end) end
  end
  event:sleep(restarts.STALL_MS)
  event.site:end_stall(node, not is_cut_from_database(event.faults, node))
end

--- False if the node has another fault.
---@param event year.event
---@param how year.how
function restarts.take_down(event, node, how)
  if not event.faults:begin { subject = node, nodes = { node } } then return false end
  if how == "stall" then stall(event, node) else event.site[how](event.site, node) end
  event.faults:note_change()
  return true
end

-- A node may refuse to start only while it cannot use its database.
local function start(event, node)
  for attempt = 1, math.huge do
    local has_lacked = lacks_database(event.faults, node)
    local ok, err = event.site:start(node)
    if ok then return end
    local blames_storage = err.code == "storage_failed" or err.code == "storage_full"
    local has_excuse = blames_storage and (has_lacked or lacks_database(event.faults, node))
    if not has_excuse then event.life:fail("progress: node %d does not start: %s", node, err) end
    event:await_change(attempt * attempt * RETRY_MS)
  end
end

---@param event year.event
function restarts.bring_back(event, node)
  if event.site.hosts[node].state == "paused" then event.site:resume(node) else start(event, node) end
  event.faults:finish(node)
end

--- For an activity: takes a node down for so many ms, if that is possible now.
---@param event year.event
---@param how year.how
function restarts.interrupt(event, node, how, ms)
  if event.faults.is_reserved or not restarts.take_down(event, node, how) then return end
  event:sleep(ms)
  restarts.bring_back(event, node)
end

--- Draws the parameters of `restarts.disturb`.
---@param random phub.testing.random
---@param settings year.settings
function restarts.draw_disturbance(random, settings)
  local count = random:pick { 0, 1, 1, settings.nodes }
  return { nodes = random:sample(count, settings.nodes), how = random:pick { "crash", "crash", "stop", "pause" },
    after = random:around { 20, 50, 100, 1000 } / 10, length = random:around { 2, 1000, settings.heartbeat_timeout } }
end

--- Returns fn(), during which nodes fail and return. This brings faults to exclusive events.
---@param event year.event
function restarts.disturb(event, given, fn)
  local result
  event:in_parallel(#given.nodes + 1, function(i)
    local node = given.nodes[i]
    if not node then
      result = fn()
      return
    end
    event:sleep(given.after)
    if not restarts.take_down(event, node, given.how) then return end
    event:sleep(given.length)
    restarts.bring_back(event, node)
  end)
  return result
end

--- Restarts nodes one by one with this code. One that has a fault gets the code at its next start.
--- A later deploy or rollback supersedes this one.
---@param event year.event
---@param nodes integer[]
---@param code year.code
---@param pause integer  ms between two nodes
function restarts.deploy(event, nodes, code, pause)
  local life, subject = event.life, "deploy " .. event.number
  life.deploy = event
  event.faults:begin { subject = subject }
  for _, node in ipairs(nodes) do
    if life.deploy ~= event then break end
    event.site.hosts[node].installed = code
    if restarts.take_down(event, node, "stop") then restarts.bring_back(event, node) end
    life.upgrades = life.upgrades + 1
    event:sleep(pause)
  end
  life.has_deployed = true
  event.faults:finish(subject)
end

--- After any deploy, the last release has the edits and no bug.
---@param event year.event
function restarts.finish_deploys(event)
  local outdated, variant = {}, event.site.hosts[1].code.variant
  local needs_release = event.life.has_deployed or event.settings.has_bug
  for node = 1, needs_release and event.settings.nodes or 0 do
    local code = event.site.hosts[node].code
    local lacks_migration = event.settings.has_migrations and code.version < event.life.version
    local has_other_code = code.has_bug or not code.is_edited or code.variant ~= variant
    if lacks_migration or has_other_code then table.insert(outdated, node) end
  end
  local final = { is_edited = true, variant = variant, version = event.life.version }
  if outdated[1] then restarts.deploy(event, outdated, final, 1000) end
  event.life.is_code_final = true
end

--- Waits until no timer is stored for a time that only a wrong clock has reached. A long wait is an outage, which is cheap.
---@param event year.event
function restarts.catch_up_with_clocks(event)
  local ms = (event.faults.clocks_right_at or 0) - event:now()
  local nodes = ms > LONG_WAIT_MS and event.settings.nodes or 0
  event:in_parallel(nodes, function(node) restarts.take_down(event, node, "stop") end)
  event:sleep(ms)
  event:in_parallel(nodes, function(node) restarts.bring_back(event, node) end)
end

return restarts
