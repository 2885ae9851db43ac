-- The first pass of a check. It judges each entry of the backup alone, because a backup of PostgreSQL is ordered by the
-- kind of entry. Its memory grows only with the children that it leaves to the second pass.
local core = require "phub.core"
local entries = require "phub.backup.format.entries"
local format = require "phub.app.rows.format"
local jobs = require "phub.app.actor.tasks.jobs"
local migration = require "phub.app.actor.state.migration"
local names = require "phub.app.command.check.names"
local nested_fields = require "phub.app.command.check.nested_fields"
local once = require "phub.app.once"
local program = require "phub.internal.program"
local registry = require "phub.app.actor.base.registry"
local schedules = require "phub.app.actor.timers.schedules"
local sources = require "phub.app.command.check.sources"
local states = require "phub.app.command.check.states"
local typos = require "phub.app.command.check.typos"

local scan = {}

local JOURNAL, CAST = "J", "o" -- the names of records, in doc/dev/once_protocol.md
local EVERY, NOTE = 2, 5       -- the fields of a timer's record, in lua/src/process/timer.c

---@class phub.check.scan
---@field found phub.check.findings
---@field to_load table<string, true>  children with a journal, an unreadable record, or a timer that may be cancelled
---@field others table<string, true>  the children that are no actors
---@field oldest table<string, table<phub.actor.definition, integer>>  the lowest stored version, by kind of migration
---@field nested phub.check.nested_fields
---@field typos phub.check.typos
---@field last_state? string  the id of the latest state, which a backup may repeat
local Scan = {}
Scan.__index = Scan

---@param found phub.check.findings
---@return phub.check.scan
function scan.new(found)
  local oldest = { migrate_state = {}, migrate_row = {} }
  return setmetatable({
    found = found, to_load = {}, others = {}, oldest = oldest, nested = nested_fields.new(), typos = typos.new(),
  }, Scan)
end

local function add(self, id, finding)
  if finding then self.found:add(id, finding) end
end

local function note_version(versions, def, version) versions[def] = math.min(versions[def] or version, version) end

local function visit_child(self, id, spec)
  if spec:find("phub.actor.types", 1, true) or spec:find("phub.actor.hidden_types", 1, true) then return end
  self.others[id] = true
  if id:find "^_limit:" then return end
  add(self, id, {
    severity = "unchecked", kind = "other_child", text = "children are no actors",
    advice = "Try the deploy in testing.cluster, with the option from.",
  })
end

local function visit_state(self, id, packed)
  if id == self.last_state then return end
  self.last_state = id
  local saved = assert(core.state_unpack(packed))
  if saved.state == nil then return end -- the actor is deleted, or its first method has not returned
  if names.is_hidden(id) then
    local job = names.open_job(saved.state)
    if not job then return end
    self.found:tally "tasks"
    return add(self, jobs.owner_id(job), names.check_job(job))
  end
  self.found:tally "states"
  local def, name = registry.parse_id(id)
  if not def then return add(self, id, names.missing_type(names.type_of(id), "states")) end
  note_version(self.oldest.migrate_state, def, saved.version)
  if def.migrate_state then
    self.typos:visit(def, { id = id, value = saved.state, version = saved.version },
      function(state) return migration.run(def, name, state, saved.version, true) end)
  end
  local state = states.check(self.found, def, id, name, saved)
  if state then self.nested:visit(def, id, state) end
end

local function visit_timer(self, id, key, value)
  local def = registry.parse_id(id)
  local name, record = entries.timer_of(key, value)
  if not (def and name and record) then return end
  local _, cron_due = schedules.read_note(record[NOTE])
  local is_schedule = cron_due or (record[EVERY] or 0) ~= 0
  self.found:tally(is_schedule and "schedules" or "timers")
  add(self, id, names.check_schedule(def, record[NOTE]))
  local finding = names.check_timer(def, name)
  if finding and def.migrate_state then
    self.to_load[id] = true
  else
    add(self, id, finding)
  end
end

local function visit_row(self, id, name, value)
  local def = registry.parse_id(id)
  local collection = string.unpack("s1", name, 2)
  if not def or collection == "" then return end -- phub's own records are in the collection without a name
  local record = core.once_unpack(value)
  self.found:tally "rows"
  note_version(self.oldest.migrate_row, def, record[1])
  if def.migrate_row and record[1] < def.state_version then
    local stored = { id = id, value = core.once_unpack(record[2]), version = record[1], collection = collection }
    self.typos:visit(def, stored, function(row) return def.migrate_row(collection, row, record[1]) end)
  end
  states.check_row(self.found, def, id, collection, record)
end

local function visit_record(self, id, key, value)
  if not entries.is_once_record(key) then return visit_timer(self, id, key, value) end
  local name = core.once_unpack(key)
  local letter = name:sub(1, 1)
  if letter == format.ROW then return visit_row(self, id, name, value) end
  if once.is_unreadable(name, value) and not names.lacks_type(id) then
    self.to_load[id] = true
    return
  end
  if name ~= JOURNAL and letter ~= CAST then return end
  self.found:tally(name == JOURNAL and "journals" or "casts")
  if names.lacks_type(id) then
    add(self, id, names.missing_type(names.type_of(id), name == JOURNAL and "open journals" or "casts"))
  elseif name == JOURNAL then
    self.to_load[id] = true
  else
    add(self, id, names.check_cast((core.once_unpack(value))))
  end
end

local VISITORS = { [entries.CHILD] = visit_child, [entries.STATE] = visit_state, [entries.RECORD] = visit_record }

---@param kind string
---@param id string
---@param a string
---@param b string
function Scan:visit(kind, id, a, b)
  local visitor = VISITORS[kind]
  if visitor and not self.others[id] then visitor(self, id, a, b) end
end

---@param def phub.actor.definition
---@param option "migrate_state"|"migrate_row"
---@param oldest integer
---@return phub.check.finding?
local function unused_steps(def, option, oldest)
  local place = def[option] and sources.place_in(program.place_of(def[option]))
  if not place or oldest > def.state_version then return nil end
  if def.state_version == 1 then
    return {
      severity = "warning", kind = "idle_migration", type = def.name, place = place,
      text = option .. " never runs, because the type has version 1", advice = "Write state_version = 2.",
    }
  end
  if oldest == 1 then return nil end
  return {
    severity = "note", kind = "unused_migration", type = def.name, place = place,
    text = ("no %s is older than version %d"):format(option:match "_(.*)", oldest),
    advice = ("Once all nodes have version %d, %s needs no steps for older ones, except to restore an older backup.")
      :format(oldest, option),
  }
end

--- Names the nested fields that no data has, and the steps of migrations that no data needs.
function Scan:finish()
  self.nested:report(self.found)
  self.typos:report(self.found)
  for _, def in ipairs(registry.all()) do
    for option, versions in pairs(self.oldest) do
      add(self, nil, unused_steps(def, option, versions[def] or def.state_version))
    end
  end
end

return scan
