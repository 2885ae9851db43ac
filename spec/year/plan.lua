-- Turns a seed into settings and a list of events. Any sublist is a valid plan too.
local entries = require "spec.year.entries"
local Random = require "spec.year.random"

local plan = {}

local MINUTE = 60000
local EVENTS = 80
local GAPS = { 0, 0, 2, 2, 20, 200, 1000, 5000, 20000 }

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
---@field has_bug? boolean  in the first release
---@field has_sql? boolean
---@field edits? string[]  the forms of edited tasks

---@class year.planned  an event of a plan
---@field number integer  stays the same in a sublist
---@field at integer  ms
---@field entry year.entry
---@field given table
---@field seed integer

---@class year.plan
---@field settings year.settings
---@field events year.planned[]

local function draw_settings(random, seed)
  local storage = random:one_in(3) and "postgresql" or "directories"
  return {
    seed = seed,
    storage = storage,
    nodes = random:pick(storage == "postgresql" and { 1, 2, 3, 3 } or { 3, 3, 3, 3, 4, 5 }),
    accounts = random:between(2, 6),
    heartbeat_timeout = random:pick { 2000, 8000, 8000, 8000 },
    key_lifetime = random:pick { 130000, 130000, 200000, 520000 }, -- probes are rarer above 128 s and 512 s
    long_faults = random:pick { 0, 1, 2, 5 },
    sleep_after = random:pick { MINUTE, 1000000000000 },
    segment_keys = random:pick { 1, 2, 4, 64 },
  }
end

local function draw_subset(random, settings, list)
  local subset = {}
  for _, entry in ipairs(list) do
    local fits = not entry.storage or entry.storage == settings.storage
    if fits and random:one_in(entry.rarity or 2) then
      table.insert(subset, entry)
      if entry.configure then entry.configure(settings, random) end
    end
  end
  return subset[1] and subset or draw_subset(random, settings, list)
end

-- Events cluster around the beginnings and the ends of earlier ones, where the races are.
local function next_time(random, now, ends)
  table.sort(ends)
  while ends[1] and ends[1] <= now do table.remove(ends, 1) end
  if random:between(1, 8) > #ends then return now + random:around(GAPS) end
  return math.max(now, table.remove(ends, 1) + random:pick { -1, 1, 1 } * random:around(GAPS))
end

---@param seed integer
---@return year.plan
function plan.draw(seed)
  local random = Random.new(seed)
  local settings = draw_settings(random, seed)
  local activities = draw_subset(random, settings, entries.activities)
  local incidents = draw_subset(random, settings, entries.incidents)
  local events_per_incident = random:between(3, 6)
  local events, ends, now = {}, {}, 0
  for number = 1, EVENTS do
    local entry = random:pick(random:one_in(events_per_incident) and incidents or activities)
    local given = entry.draw(random, settings)
    events[number] = { number = number, at = now, entry = entry, given = given, seed = random:seed() }
    if given.ms then table.insert(ends, now + given.ms) end
    now = next_time(random, now, ends)
  end
  return { settings = settings, events = events }
end

local function describe_fields(fields)
  local texts = {}
  for name, value in pairs(fields) do
    table.insert(texts, ("%s=%s"):format(name, type(value) == "table" and table.concat(value, ",") or value))
  end
  table.sort(texts)
  return table.concat(texts, " ")
end

---@param self year.plan
---@return string
function plan.describe(self)
  local lines = { "  " .. describe_fields(self.settings) }
  for _, event in ipairs(self.events) do
    local line = ("%4d %12.3f s  %s: "):format(event.number, event.at / 1000, event.entry.name)
    table.insert(lines, line .. describe_fields(event.given))
  end
  return table.concat(lines, "\n")
end

return plan
