-- What `phub restore --only` sends of one actor: its state, rows, history, present users and timers.
local core = require "phub.app.core"
local format = require "phub.app.rows.format"
local once = require "phub.app.once"
local records = require "phub.app.actor.state.records"
local registry = require "phub.app.actor.base.registry"
local restored = require "phub.app.actor.timers.restored"
local states = require "phub.app.actor.state.states"
local users = require "phub.app.actor.presence.users"

local image = { STATE = "S", RECORD = "R", TIMER = "T", TIMER_EVEN_IF_OVERDUE = "O" }

local PART = "c1s4s4"
local PARTS_PER_TURN = 500

--- An image is a sequence of parts.
---@param kind string
---@param name string
---@param packed string
---@return string
function image.part(kind, name, packed) return PART:pack(kind, name, packed) end

--- What a record of phub.app.once is part of; nil if a restore has no use for it.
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

-- A method may be gone if the migration of the state cancels its timer.
local function add_timers(result, def, timers, cancelled, request)
  local verdicts = {}
  for i, timer in ipairs(timers) do
    if i % PARTS_PER_TURN == 0 then core.yield() end
    local is_usable = def.methods[timer.name:match "^[^(]*"] or cancelled[timer.name]
    local verdict = is_usable and restored.compare(timer, request) or restored.NO_METHOD
    verdicts[i] = verdict
    result.objection = result.objection or restored.objection(timer.name, verdict, request.timers)
    result.timers[#result.timers + 1] = restored.choose(timer, verdict, request.timers)
  end
  result.verdicts = table.concat(verdicts)
  table.sort(result.timers, function(a, b) return a.due < b.due end)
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
---@param request phub.once.restore_request
---@return phub.once.image
function image.read(def, bytes, request)
  local result = { state = "", records = { [once.INCARNATION] = core.once_random() }, timers = {} }
  local timers, cancelled = {}, {}
  local at, count = 1, 0
  while at <= #bytes do
    count = count + 1
    if count % PARTS_PER_TURN == 0 then core.yield() end
    local kind, name, packed
    kind, name, packed, at = PART:unpack(bytes, at)
    if kind == image.STATE then result.state = packed end
    if kind == image.RECORD then add_record(result, def, name, core.once_unpack(packed)) end
    if kind == image.TIMER or kind == image.TIMER_EVEN_IF_OVERDUE then
      local timer = restored.timer_of(name, core.timer_unpack(packed))
      timer.may_be_overdue = kind == image.TIMER_EVEN_IF_OVERDUE
      table.insert(timers, timer)
    end
  end
  local _, name = registry.parse_id((select(2, core.once_child())))
  local state, err = states.decode(def, name, result.state, cancelled)
  if state then err = select(2, core.once_pack(state, "state")) end
  if err then error(err.message, 0) end
  add_timers(result, def, timers, cancelled, request)
  return result
end

return image
