-- What `phub restore --only` sends of one actor: its state, rows, history, present users and timers.
local core = require "phub.core"
local format = require "phub.rows.format"
local once = require "phub.once"
local records = require "phub.actor.state.records"
local registry = require "phub.actor.base.registry"
local schedules = require "phub.actor.timers.schedules"
local states = require "phub.actor.state.states"
local users = require "phub.actor.presence.users"

local image = { STATE = "S", RECORD = "R", TIMER = "T", TIMER_EVEN_IF_OVERDUE = "O" }

local PART = "c1s4s4"
local PARTS_PER_TURN = 500
local EVERY, DUE, NOTE = 2, 3, 5 -- the fields of a saved timer (lua/src/process/timer.c)

--- An image is a sequence of parts.
---@param kind string
---@param name string
---@param packed string
---@return string
function image.part(kind, name, packed) return PART:pack(kind, name, packed) end

--- The due time of a saved timer that fires once; nil for a schedule.
---@param record any[]
---@return number?
function image.single_due(record)
  local is_schedule = record[EVERY] ~= 0 or select(2, schedules.read_note(record[NOTE]))
  return not is_schedule and record[DUE] or nil
end

--- What a record of phub.once is part of; nil if a restore has no use for it.
---@param name string
---@return "rows"|"history"|"tasks"|"users"|"summary"|"journal"|"casts"|nil
function image.role_of(name)
  if name == format.SUMMARY then return "summary" end
  if name == once.JOURNAL then return "journal" end
  if name:sub(1, 1) == once.CAST then return "casts" end
  if name:sub(1, 1) ~= format.ROW then return nil end
  local group = records.parse(name)
  if group == "history" or group == "tasks" or group == "users" then return group end
  return not group and "rows" or nil
end

-- A schedule leaves out what it has missed, and an interval keeps its phase.
local function resumed(name, record)
  local timer, now = { name = name, due = record[DUE], note = record[NOTE] }, core.wall()
  if record[EVERY] ~= 0 then timer.every = record[EVERY] end
  if timer.due > now or image.single_due(record) then return timer end
  if timer.every then
    timer.due = now + timer.every - (now - timer.due) % timer.every
  else
    timer.due, timer.note = schedules.next_after(timer.note, now)
  end
  return timer
end

-- The actor that is being replaced may have fired the same timer while the command was waiting for its confirmation.
local function add_timer(result, name, record, may_be_overdue)
  local due = image.single_due(record)
  if due and due <= core.wall() and not may_be_overdue then
    error(("the timer %s has become overdue meanwhile, so run the command again"):format(name), 0)
  end
  table.insert(result.timers, resumed(name, record))
end

local function add_record(result, def, name, value)
  if image.role_of(name) == "users" then
    local timer
    value, timer = users.restored(def, select(2, records.parse(name)) --[[@as string]], value)
    result.timers[#result.timers + 1] = timer
  end
  result.records[name] = value
end

--- For the actor's process. Raises if this node's code could not use the image.
---@param def phub.actor.definition
---@param bytes string
---@return phub.once.image
function image.read(def, bytes)
  local result = { state = "", records = { [once.INCARNATION] = core.once_random() }, timers = {} }
  local at, count = 1, 0
  while at <= #bytes do
    count = count + 1
    if count % PARTS_PER_TURN == 0 then core.yield() end
    local kind, name, packed
    kind, name, packed, at = PART:unpack(bytes, at)
    if kind == image.STATE then result.state = packed end
    if kind == image.RECORD then add_record(result, def, name, core.once_unpack(packed)) end
    if kind == image.TIMER then add_timer(result, name, core.once_unpack(packed), false) end
    if kind == image.TIMER_EVEN_IF_OVERDUE then add_timer(result, name, core.once_unpack(packed), true) end
  end
  table.sort(result.timers, function(a, b) return a.due < b.due end)
  local _, name = registry.parse_id((select(2, core.once_child())))
  local state, err = states.decode(def, name, result.state)
  if state then err = select(2, core.once_pack(state, "state")) end
  if err then error(err.message, 0) end
  return result
end

return image
