-- `phub archive changes`: lists the actors whose state, rows or timers differ between two points.
local actor_ids = require "phub.app.command.base.actor_ids"
local bulk = require "phub.command.base.bulk"
local command = require "phub.command"
local core = require "phub.core"
local entries = require "phub.backup.format.entries"
local image = require "phub.app.actor.image"
local json = require "phub.inspect.json"
local out = require "phub.command.base.print"
local points = require "phub.command.base.points"
local restored = require "phub.app.actor.timers.restored"
local stored_actors = require "phub.app.command.base.stored_actors"

local CHANGES = { "created", "changed", "deleted" }

-- ---- One actor. Equal values may be packed to other bytes.

---@param a string
---@param b string
---@return boolean
local function is_same_state(a, b)
  if a == b then return true end
  local packed = core.once_pack({ core.state_value(b) }, "state")
  return packed ~= nil and core.equals_packed({ core.state_value(a) }, packed)
end

---@param a? string
---@param b? string
---@return boolean
local function is_same_row(a, b)
  if not a or not b then return false end
  local old, new = core.once_unpack(a), core.once_unpack(b) -- the version, and the packed value
  return old[1] == new[1] and core.equals_packed((core.once_unpack(old[2])), new[2])
end

---@param key string
---@param value? string
---@return phub.once.timer?
local function timer_of(key, value)
  if not value then return nil end
  local name, record = stored_actors.timer_of(key, value)
  return name and record and restored.timer_of(name, record)
end

---@param key string
---@param a? string
---@param b? string
---@return boolean  also for a record that is neither a row nor a timer
local function is_same_record(key, a, b)
  if a == b then return true end
  if entries.is_once_record(key) then return image.role_of((core.once_unpack(key))) ~= "rows" or is_same_row(a, b) end
  local old, new = timer_of(key, a), timer_of(key, b)
  if not old or not new then return old == new end
  return restored.is_same(old, new)
end

---@param old phub.backup.child
---@param new phub.backup.child
---@return boolean
local function is_same_actor(old, new)
  if not is_same_state(old.state, new.state) then return false end
  for key, value in pairs(old.records) do
    if not is_same_record(key, value, new.records[key]) then return false end
  end
  for key, value in pairs(new.records) do
    if not old.records[key] and not is_same_record(key, nil, value) then return false end
  end
  return true
end

-- ---- All actors

--- Merges the two sorted sequences. The command sets no locale, so `<` compares bytes.
---@param earlier phub.backup.sorted
---@param later phub.backup.sorted
---@param report fun(id: string, change: phub.archive.change)
local function compare(earlier, later, report)
  local next_old, next_new = stored_actors.each(earlier), stored_actors.each(later)
  local old, new = next_old(), next_new()
  while old and new do
    if old.id < new.id then
      report(old.id, "deleted")
      old = next_old()
    elseif new.id < old.id then
      report(new.id, "created")
      new = next_new()
    else
      if not is_same_actor(old, new) then report(old.id, "changed") end
      old = next_old()
      new = next_new()
    end
  end
  while old do
    report(old.id, "deleted")
    old = next_old()
  end
  while new do
    report(new.id, "created")
    new = next_new()
  end
end

--- Prints nothing until the list is complete, because the reader of a pipe does not see the exit code.
---@param given table
---@param earlier phub.backup.sorted
---@param later phub.backup.sorted
---@return string? problem
local function show(given, earlier, later)
  local counts, chosen = {}, 0
  for _, change in ipairs(CHANGES) do
    counts[change] = 0
    if given[change] then chosen = chosen + 1 end
  end
  local lines = {}
  local ok, failure = pcall(compare, earlier, later, function(id, change)
    counts[change] = counts[change] + 1
    if chosen > 0 and not given[change] then return end
    if given.json then return table.insert(lines, json.encode { id = id, change = change }) end
    table.insert(lines, actor_ids.line(id, chosen ~= 1 and change or nil))
  end)
  if not ok then return "the points cannot be compared: " .. tostring(failure) end
  if lines[1] then out.line(table.concat(lines, "\n")) end
  local is_written, why = out.flush()
  if not is_written then return "the list cannot be written: " .. why end
  bulk.note(("%d created, %d changed and %d deleted between %s and %s"):format(counts.created, counts.changed,
    counts.deleted, earlier.label, later.label))
  if earlier.identity == later.identity then
    out.complain "both are the same point. Later changes appear only with the archive's next point"
  elseif counts.changed + counts.deleted > 0 then
    bulk.note("To bring actors back, restore with --time " .. earlier.utc)
  end
  return nil
end

---@param given table
---@param from phub.backup.request
---@param to phub.backup.request
---@return string? problem
local function list(given, from, to)
  local wanted_type = given[3] and actor_ids.as_type(given[3])
  local function is_wanted(_, type_name) return not wanted_type or type_name == wanted_type end
  local earlier <close>, problem = stored_actors.open(given[2], from, is_wanted)
  if not earlier then return "--since: " .. problem end
  local later <close>, failure = stored_actors.open(given[2], to, is_wanted)
  if not later then return "--until: " .. failure end
  local is_empty = not earlier.first and not later.first
  if wanted_type and is_empty then return "neither point has an actor of the type " .. wanted_type end
  return show(given, earlier, later)
end

---@param given table
---@return integer  the exit code
return function(given)
  local from, to = points.request(given, "since"), points.request(given, "until")
  if to.time and to.time < from.time then return command.misused "--until is before --since" end
  local problem = list(given, from, to)
  if not problem then return command.DONE end
  out.complain(problem)
  return command.NO
end
