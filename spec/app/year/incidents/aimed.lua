-- Faults that are aimed at an activity. Others rarely fall into the milliseconds between a method and its commit, or
-- between that commit and the caller's.
local restarts = require "spec.app.year.incidents.restarts"
local thresholds = require "spec.app.year.thresholds"

local aimed = {}

local WAIT_MS = 300000

---@class year.aim
---@field pass integer  the fault follows when the event's code runs for this time
---@field commits number  it follows after the time of so many commits
---@field awaits_last boolean  that time begins again with each further pass on the node, as after each cast of a batch
---@field hits_caller boolean  it hits the node of the last pass before that is not counted, or else of the pass before
---@field how year.how
---@field length integer

---@param random phub.testing.random
---@param settings year.settings
---@param passes integer  about how many the event has
---@return year.aim
function aimed.draw(random, settings, passes)
  local how = random:pick { "crash", "crash", "crash", "stall", "stop", "pause" }
  return {
    pass = random:between(1, passes),
    commits = random:pick { 0, 0.3, 0.6, 1, 1.5 },
    awaits_last = random:one_in(2),
    hits_caller = random:one_in(2),
    how = how,
    length = how == "pause" and 3 * settings.heartbeat_timeout // 2 or random:around { 2, 1000 },
  }
end

local function find_by_count(passes, aim, entry)
  local counted, caller = {}, nil
  for _, pass in ipairs(passes) do
    if pass.id:find(entry.aims_at or "") then table.insert(counted, pass) else caller = pass end
    if #counted == aim.pass then return (aim.hits_caller and (caller or counted[aim.pass - 1]) or pass).node end
  end
  return nil
end

-- Only messages between two nodes count.
local function find_sender(passes, aim)
  local senders, remote = {}, {}
  for _, pass in ipairs(passes) do
    local id, verb = pass.id:match "^(%S+) ?(.*)$"
    if verb == "sent" then senders[id] = pass.node end
    if verb == "received" and senders[id] ~= pass.node then remote[#remote + 1] = senders[id] end
  end
  return remote[aim.pass]
end

---@param event year.event
---@param aim year.aim
function aimed.strike(event, aim)
  local passes, settings = event.site.passes[event.number], event.settings
  local find = event.entry.loses_replies and find_sender or find_by_count
  local node = event:await(function() return find(passes, aim, event.entry) end, WAIT_MS)
  if not node then return end
  repeat
    local count = #passes
    event:sleep(aim.commits * thresholds.commit(settings))
    local has_passed_again = #passes > count and passes[#passes].node == node
  until not (aim.awaits_last and has_passed_again)
  restarts.interrupt(event, node, aim.how, aim.length)
end

return aimed
