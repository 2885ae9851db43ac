-- Deletes all actors. Once their keys have expired, no child, key, stored copy or process may be left.
--
-- A limiter may stay, because it ends only after days.
local audit = require "spec.app.year.checks.audit"
local json = require "phub.json"
local losses = require "spec.app.year.checks.losses"
local phub = require "phub"

local leaks = {}

local SPARE_PROCESSES = 5 -- a node's own services, that of world/passes.lua, and the one that counts
local POLL_MS, LONGEST_METHOD_MS = 60000, 360000
local CAST_KEY_MS = 3600000
local COMMON_LETTER = "e" -- of the field names in states, journals and clocks

-- `phub ps` would omit the types whose actors all sleep in the database.
local function list_types()
  local names = {}
  for i, def in ipairs(require "phub.app.actor.base.registry".all()) do names[i] = def.name end
  return names
end

local function delete_all(event)
  for _, type in ipairs(event:request(1, list_types)) do
    local file = ("%s/%s.job"):format(event.site.root, type)
    local output = event:command("each", type, "--delete", "--yes", "--file", file)
    local has_unawaited_work = event.life.service.first_event > 0 or next(event.life.excused)
    local may_be_busy = type == "job" and has_unawaited_work
    if output.code ~= 0 and may_be_busy then
      event:sleep(LONGEST_METHOD_MS)
      output = event:command("each", "--resume", file, "--yes")
    end
    if output.code ~= 0 then event.life:fail("progress: phub each fails: %s", output.text) end
  end
end

local function find_leak(event)
  for _, child in ipairs(audit.children(event)) do
    if not child.id:find "^_limit:" then return event:command("why", child.id).text end -- a limiter stays for days
  end
  for node = 1, event.settings.nodes do
    local metrics = assert(event:request(node, function() return phub.metrics() end))
    if metrics.keys > 0 then return ("node %d has %d keys"):format(node, metrics.keys) end
    if metrics.processes > SPARE_PROCESSES + metrics.local_children then
      return ("node %d has %d processes"):format(node, metrics.processes)
    end
  end
  if event.settings.storage == "postgresql" then
    return event.site.cluster.world:database_contains(COMMON_LETTER) and "the database has states or records"
  end
  for _, result in ipairs(json.decode(audit.succeed(event, "verify", "--json").stdout)) do
    if result.copies > 0 then return ("%s stores %d copies"):format(result.node, result.copies) end
  end
end

local function may_miss_data(life, id)
  for number in pairs(life.excused) do
    if losses.has_touched({ ids = { [id] = true } }, life.numbered[number]) then return true end
  end
  return life.ledger.first_event > 0
end

---@param event year.event
function leaks.check(event)
  for _, child in ipairs(audit.children(event, "--suspended")) do
    local is_edited = (child.owner or child.id):find "^job:" -- activities/edits.lua judges these
    local is_excused = is_edited or may_miss_data(event.life, child.owner or child.id)
    if not is_excused then event.life:fail("progress: %s stays suspended", child.id) end
    event:command("abandon", child.id)
  end
  delete_all(event)
  local deadline = event:now() + 3 * event.settings.key_lifetime + event.PATIENCE
  if event.life.has_route_casts then deadline = deadline + 3 * CAST_KEY_MS end
  event:sleep(event.settings.key_lifetime)
  repeat
    event:sleep(POLL_MS)
    local leak = find_leak(event)
    if leak and event:now() > deadline then event.life:fail("leak: %s", leak) end
  until not leak
  audit.succeed(event, "status")
end

return leaks
