-- Plays a plan on simulated nodes, and ends it with the checks that need a quiet cluster.
--
-- A failure begins with the kind of its check. What must hold:
--
-- - safety: The promise of doc/guarantees.md. A key lasts for its lifetime, without the time in which no node could
--   serve its actor. A task keeps its draws, and with a marker it has the effects of one version. A cancel reaches its
--   task, and no later call or cast passes the fence. Readers and watchers see only commits. A wait has one outcome,
--   which its owner has committed. A timer is due when its method's time says, and does not fire earlier. A cron time
--   and a migration run once, and `joined` and `left` alternate. Nothing reports a loss while at most one zone has bad
--   disks.
-- - silence: Beyond that, `phub status` reports any loss until the operator accepts it, and no backup succeeds
--   meanwhile. If the nodes name the lost children, these must explain all that has gone wrong.
-- - progress: Where line 10 of the promise lets no call wait, all calls, reads, finds, backups and due work succeed
--   within 90 s, plus 300 times the latency. Elsewhere single actors are probed: new ones, those that ran on the
--   majority's side, and with PostgreSQL all whose rows work. A node that can call an actor can also read it. Timers
--   are stored by the wall clock, so after a wrong clock they count as due only once the true time has caught up.
-- - leak: Keys expire, also beside a dead node. A living actor stores nothing of its ended timers. At the end all
--   actors are deleted, and no child, key, stored copy or process may stay.
local aimed = require "spec.app.year.incidents.aimed"
local audit = require "spec.app.year.checks.audit"
local Event = require "spec.app.year.event"
local Faults = require "spec.app.year.world.faults"
local leaks = require "spec.app.year.checks.leaks"
local Ledger = require "spec.app.year.checks.ledger"
local plans = require "spec.app.year.plan"
local Random = require "phub.testing.random"
local restarts = require "spec.app.year.incidents.restarts"
local Service = require "spec.app.year.checks.service"
local Site = require "spec.app.year.world.site"
local uv = require "luv"
local workspace = require "spec.support.workspace"

local LOG_TAIL_BYTES = 2000 -- more than a line, so that the tail has a time and is unique
local REDRAWS = 200
local LAST_EVENT_MS = 1000 -- for a fault that is aimed at it

---@class year.failure
---@field rule string  the same for failures of one kind
---@field text string

---@class year.life
---@field site year.site
---@field faults year.faults
---@field ledger year.ledger
---@field service year.service
---@field events year.event[]  that have begun
---@field downtime table<integer, number>  by wallet, the ms for which it certainly could not be served, outside outages
---@field numbered table<integer, year.event>  the same and the director, by number
---@field symptoms year.symptom[]  of a loss beyond the promise, until an operator accepts it
---@field excused table<integer, true>  the events that an accepted loss can have touched
---@field version integer  of the newest release
---@field may_lack_records? true  a directory has been emptied, with its record of the fields of each version
---@field upgrades integer  how often a deploy has restarted a node
---@field deploy? year.event  the newest one
---@field has_alarm? boolean  `phub status` has shown a loss that is not accepted yet
---@field backup? year.backup  the last good one
---@field has_deployed? boolean
---@field has_route_casts? boolean  whose keys last longer than the others
---@field is_code_final? boolean  all nodes run the last release
local Life = {}
Life.__index = Life

---@param rule string  a format for the further arguments
function Life:fail(rule, ...)
  error { rule = rule, text = ("at %.3f s, %s"):format(self.site:now() / 1000, rule:format(...)) }
end

--- Something is wrong that a loss would explain. That is a failure unless the faults have gone beyond the promise.
---@param subject string|integer  what the loss must have touched: an actor, or the event with this number
function Life:note_symptom(subject, rule, ...)
  local event = self.numbered[subject]
  if self.excused[subject] then return end
  if not self.faults.is_beyond_promise then self:fail(rule, ...) end
  table.insert(self.symptoms, { text = rule:format(...), event = event, id = not event and subject or nil })
end

--- The same for a message whose first argument is an event's number, or an id that begins with it.
---@param id string|integer
function Life:note_loss(rule, id, ...) self:note_symptom(tonumber(tostring(id):match "%d+"), rule, id, ...) end

--- Ends all other events, because the data that they rely on has gone back in time. No fault may be under way.
---@param survivor year.event
---@param is_affected? fun(event: year.event): any  only these
function Life:cancel_events(survivor, is_affected)
  for _, event in ipairs(self.events) do
    if event ~= survivor and (not is_affected or is_affected(event)) then
      for _, thread in ipairs(event.threads) do self.site.threads.cancel(thread) end
      event.ended = event.ended or self.site:now()
    end
  end
end

local function await_end(director, event) director:await(function() return event.threads[1].is_over end) end

-- Waits for the end of all faults, and keeps activities from beginning others.
local function reserve(director)
  director:sleep(0.001) -- the last event begins
  director:await(function() return director.faults:is_calm() end)
  director.faults.is_reserved = true
end

local function begin_event(life, planned)
  local event = Event.new(life, planned)
  table.insert(life.events, event)
  life.numbered[planned.number] = event
  life.site.cluster:note("event " .. plans.describe_event(planned), 0)
  event:spawn(function()
    local _ <close> = setmetatable({}, { __close = function() event.ended = event.ended or event:now() end })
    planned.entry.run(event, planned.given)
  end)
  if planned.aim then event:spawn(function() aimed.strike(event, planned.aim) end) end
  return event
end

-- An incident of a collision has to happen. If it cannot, as when its node is down already, it gets other parameters.
local function play_event(director, planned)
  local random = Random.new(planned.seed)
  for _ = 1, planned.must_happen and REDRAWS or 1 do
    if planned.entry.is_exclusive then reserve(director) end
    local event = begin_event(director.life, planned)
    if planned.entry.is_exclusive then await_end(director, event) end
    if not planned.must_happen then return end
    director:sleep(0.001)
    if not event.is_skipped then return end
    planned = plans.redraw(planned, random, director.settings)
  end
end

-- Earlier faults and bad disks would rule out some incidents.
local function prepare_collision(director)
  local faults = director.faults
  reserve(director)
  if faults.is_beyond_promise or next(faults.bad_disks) then audit.inspect(director, true) end
end

local function direct(director, events)
  local life, previous = director.life, { at = 0 }
  director:in_parallel(director.settings.nodes, function(node) assert(life.site:start(node)) end)
  life.ledger:touch_all(director)
  audit.await_ready(director)
  for _, planned in ipairs(events) do
    local continues_collision = planned.collision and planned.collision == previous.collision
    life.faults.is_reserved = continues_collision
    director:sleep(planned.at - previous.at)
    if planned.collision and not continues_collision then prepare_collision(director) end
    play_event(director, planned)
    previous = planned
  end
  life.faults.is_reserved = false
  director:sleep(LAST_EVENT_MS)
  reserve(director)
  restarts.catch_up_with_clocks(director)
  audit.inspect(director, true)
  restarts.finish_deploys(director)
  for _, event in ipairs(life.events) do await_end(director, event) end
  audit.conclude(director)
  leaks.check(director)
end

-- The cluster keeps only the end of its log, so a trace prints the new lines as it goes.
local function print_news(site, last)
  local log = site.cluster:log()
  local _, printed = log:find(last, 1, true)
  io.write(log:sub((printed or 0) + 1))
  return log:sub(-LOG_TAIL_BYTES)
end

local function run(life, plan, is_traced)
  local site, last, is_complete = life.site, "", false
  local _ <close> = is_traced and setmetatable({}, { __close = function() print_news(site, last) end })
  local director = Event.new(life, { number = math.maxinteger, seed = plan.settings.seed })
  life.numbered[director.number] = director
  director:spawn(function()
    direct(director, plan.events)
    is_complete = true
  end)
  while true do
    local deadline = site.threads:run()
    local last_event = life.numbered[plan.last_event]
    if is_complete or last_event and last_event.threads[1].is_over then return end
    assert(deadline < math.huge, "all threads wait for each other")
    site:advance(deadline)
    if is_traced then last = print_news(site, last) end
  end
end

---@param plan year.plan
---@param folder string
---@param is_traced? boolean  prints the cluster's log
---@return year.failure?
---@return year.event[]
function Life.play(plan, folder, is_traced)
  local root = folder .. "/data"
  assert(uv.fs_mkdir(root, tonumber("700", 8)))
  local life = setmetatable({
    events = {}, numbered = {}, downtime = {}, symptoms = {}, excused = {}, version = 1, upgrades = 0,
  }, Life)
  life.ledger = Ledger.new(life.excused)
  life.service = Service.new(life)
  life.site = Site.new(plan.settings, root, function(request) return life.service:answer(request) end)
  life.faults = Faults.new(life.site)
  local _, failure = pcall(run, life, plan, is_traced)
  life.site.cluster:close()
  workspace.remove(root)
  if failure and not failure.rule then
    failure = { rule = tostring(failure):match "[^\n]*", text = tostring(failure) }
  end
  return failure, life.events
end

return Life
