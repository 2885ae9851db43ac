-- Turns a seed into settings and a list of events. Any sublist is a valid plan too.
local aimed = require "spec.app.year.incidents.aimed"
local collisions = require "spec.app.year.collisions"
local entries = require "spec.app.year.entries"
local Random = require "phub.testing.random"

local plan = {}

local MINUTE = 60000
local EVENTS, LEAST_FREE_EVENTS = 72, 25
local GAPS = { 0, 0, 2, 2, 20, 200, 1000, 5000, 20000 }
local COLLISION_GAPS = { 0, 2, 20, 100, 400 }
local EVENTS_PER_COLLISION, AFTER_COLLISION = 11, 3
local LONGEST_COLLISION_MS = 5 * MINUTE

---@alias year.storage "directories"|"postgresql"

---@class year.settings
---@field seed integer
---@field storage year.storage
---@field nodes integer
---@field zones? string[]
---@field accounts integer
---@field heartbeat_timeout integer
---@field key_lifetime integer
---@field sleep_after integer
---@field segment_keys integer  so many idempotency keys are sealed together
---@field long_faults integer  so many of 6 faults last for minutes
---@field cache_bytes integer  an actor with more sealed replies has standing caches
---@field network_ms number  the most that a message usually takes
---@field sync_ms number
---@field database_ms? number  one way
---@field aim_rarity integer  a fault is aimed at one in so many activities
---@field aimed_at integer[]  the numbers of those events
---@field has_migrations? boolean
---@field has_bug? boolean  in the first release
---@field outbox_casts? integer  fill a queue
---@field has_sql? boolean
---@field edits? string[]  the edited tasks that events use, such as "marked7"

---@class year.planned  an event of a plan
---@field number integer  stays the same in a sublist
---@field at integer  ms
---@field entry year.entry
---@field given table
---@field seed integer
---@field aim? year.aim
---@field collision? integer  the number of the collision that it is part of
---@field must_happen? boolean  it is an incident of that collision

---@class year.plan
---@field settings year.settings
---@field events year.planned[]
---@field last_event? integer  the life is cut short at the end of the event with this number

local function draw_settings(random, seed, slot)
  local storage = slot.storage or random:pick { "postgresql", "directories" }
  local sizes = storage == "directories" and { 3, 3, 3, 3, 3, 3, 4, 5 } or { 3 }
  return {
    seed = seed,
    storage = storage,
    nodes = slot.is_small and seed % 2 + 1 or random:pick(sizes),
    accounts = random:between(2, 6),
    heartbeat_timeout = random:pick { 2000, 8000, 8000, 8000 },
    key_lifetime = random:pick { 130000, 130000, 200000, 520000 }, -- probes are rarer above 128 s and 512 s
    long_faults = random:pick { 0, 1, 2, 5 },
    sleep_after = random:pick { MINUTE, 1000000000000 },
    segment_keys = random:pick { 1, 2, 4, 64 },
    cache_bytes = seed % 4 == 0 and 20000 or 20,
    network_ms = random:pick { 0.2, 1, 2, 10 },
    sync_ms = random:pick { 0, 0.5, 2, 2, 10 },
    database_ms = storage == "postgresql" and random:pick { 0.2, 1, 5 } or nil,
    aim_rarity = random:pick { 8, 20, 1000 },
    aimed_at = {},
  }
end

-- Of each 20 lives, an entry gets its exact share. Other entries have no influence on which lives these are.
local function is_enabled(entry, seed)
  local hash, lives = seed // collisions.LIVES, collisions.LIVES
  for _, byte in utf8.codes(entry.name) do hash = 31 * hash + byte end
  local rank = Random.new(hash):sample(lives, lives)[seed % lives + 1]
  return rank <= math.ceil(lives / (entry.rarity or 2))
end

-- Returns a function that deals the life's entries like cards, so that each has its turn.
local function new_deck(random, settings, list)
  local subset, order = {}, {}
  for _, entry in ipairs(list) do
    local fits = not entry.storage or entry.storage == settings.storage
    if fits and is_enabled(entry, settings.seed) then
      table.insert(subset, entry)
      if entry.configure then entry.configure(settings, random) end
    end
  end
  subset[1] = subset[1] or list[1]
  return function()
    if not order[1] then order = random:sample(2 * #subset, 2 * #subset) end
    return subset[table.remove(order) % #subset + 1]
  end
end

-- Events cluster around the beginnings and the ends of earlier ones, where the races are.
local function next_time(random, now, ends)
  table.sort(ends)
  while ends[1] and ends[1] <= now do table.remove(ends, 1) end
  if random:between(1, 8) > #ends then return now + random:around(GAPS) end
  return math.max(now, table.remove(ends, 1) + random:pick { -1, 1, 1 } * random:around(GAPS))
end

---@class year.draft : year.plan
---@field random phub.testing.random
---@field now integer
---@field ends integer[]  of the events so far
---@field next_activity fun(): year.entry

---@param draft year.draft
---@return year.planned
local function add(draft, entry, given)
  local event = { number = #draft.events + 1, at = draft.now, entry = entry, seed = draft.random:seed(),
    given = given or entry.draw(draft.random, draft.settings) }
  table.insert(draft.events, event)
  if event.given.ms then table.insert(draft.ends, draft.now + event.given.ms) end
  return event
end

local function add_activity(draft)
  local event, settings = add(draft, draft.next_activity()), draft.settings
  if draft.random:one_in(event.entry.aim_rarity or settings.aim_rarity) then
    event.aim = aimed.draw(draft.random, settings, event.entry.passes or 1)
    table.insert(settings.aimed_at, event.number)
  end
  return event
end

-- ---- Collisions

local function configure_collision(group, settings, random)
  for _, entry in ipairs(group) do
    if entry.configure then entry.configure(settings, random) end
  end
  if collisions.needs_spare_disk(group) then settings.nodes = math.max(settings.nodes, 4) end
end

-- The incidents in the order of their beginnings: exclusive ones first, and none that needs a node after an outage.
local function draw_members(group, random, settings)
  local members, is_outage = {}, false
  for _, entry in ipairs(group) do
    if entry.is_exclusive then table.insert(members, { entry = entry, given = entry.draw(random, settings) }) end
  end
  for _, i in ipairs(random:sample(#group, #group)) do
    local entry = group[i]
    local given = entry.draw(random, settings)
    if entry.takes_nodes and is_outage then return draw_members(group, random, settings) end
    if entry.takes_nodes then is_outage = given.ms and #given.nodes == settings.nodes end
    if not entry.is_exclusive then table.insert(members, { entry = entry, given = given }) end
  end
  return members
end

-- Activities begin between the incidents, each of which lasts beyond the beginning of the last one.
local function add_collision(draft, group, number)
  local random, incidents = draft.random, {}
  for i, member in ipairs(draw_members(group, random, draft.settings)) do
    add_activity(draft).collision = number
    draft.now = draft.now + random:around(COLLISION_GAPS)
    incidents[i] = add(draft, member.entry, member.given)
    incidents[i].collision = number
    incidents[i].must_happen = true
  end
  draft.ends = {}
  for _, incident in ipairs(incidents) do
    local given = incident.given
    if given.ms then
      given.ms = math.min(given.ms, LONGEST_COLLISION_MS) + draft.now - incident.at + 1
      table.insert(draft.ends, incident.at + given.ms)
    end
  end
  for _ = 1, AFTER_COLLISION do
    add_activity(draft)
    draft.now = next_time(random, draft.now, draft.ends)
  end
end

--- The same incident of a collision, with other parameters but the same length.
---@param planned year.planned
---@param random phub.testing.random
---@param settings year.settings
---@return year.planned
function plan.redraw(planned, random, settings)
  local given = planned.entry.draw(random, settings)
  given.ms = planned.given.ms
  return setmetatable({ given = given }, { __index = planned })
end

-- ---- Plans

---@param seed integer
---@return year.plan
function plan.draw(seed)
  local random, slot = Random.new(seed), collisions.slot_of(seed)
  local settings = draw_settings(random, seed, slot)
  local draft = { settings = settings, events = {}, random = random, now = 0, ends = {} }
  draft.next_activity = new_deck(random, settings, entries.activities)
  local next_incident = new_deck(random, settings, entries.incidents)
  for _, group in ipairs(slot.groups) do configure_collision(group, settings, random) end
  local events_per_incident = random:between(4, 8)
  for _ = 1, math.max(EVENTS - #slot.groups * EVENTS_PER_COLLISION, LEAST_FREE_EVENTS) do
    local last = draft.events[#draft.events]
    local follower = last and entries.named[last.entry.followed_by]
    if follower and random:one_in(3) then
      add(draft, follower)
    elseif random:one_in(events_per_incident) then
      add(draft, next_incident())
    else
      add_activity(draft)
    end
    draft.now = next_time(random, draft.now, draft.ends)
  end
  for number, group in ipairs(slot.groups) do add_collision(draft, group, number) end
  return { settings = settings, events = draft.events }
end

local function describe_fields(fields)
  local texts = {}
  for name, value in pairs(fields) do
    table.insert(texts, ("%s=%s"):format(name, type(value) == "table" and table.concat(value, ",") or value))
  end
  table.sort(texts)
  return table.concat(texts, " ")
end

---@param event year.planned
---@return string
function plan.describe_event(event)
  local text = ("%d, %s: %s"):format(event.number, event.entry.name, describe_fields(event.given))
  if event.aim then text = ("%s (aimed at: %s)"):format(text, describe_fields(event.aim)) end
  if event.collision then text = ("%s (collision %d)"):format(text, event.collision) end
  return text
end

---@param self year.plan
---@return string
function plan.describe(self)
  local lines = { "  " .. describe_fields(self.settings) }
  for _, event in ipairs(self.events) do
    table.insert(lines, ("%12.3f s  %s"):format(event.at / 1000, plan.describe_event(event)))
  end
  return table.concat(lines, "\n")
end

return plan
