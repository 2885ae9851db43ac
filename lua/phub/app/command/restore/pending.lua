-- Counts the work that a restored hub resumes by itself. The original hub may have done that work already.
local actor_ids = require "phub.app.command.base.actor_ids"
local bulk = require "phub.command.base.bulk"
local core = require "phub.core"
local entries = require "phub.backup.format.entries"
local once = require "phub.app.once"
local registry = require "phub.app.actor.base.registry"
local restored = require "phub.app.actor.timers.restored"
local sorted_keys = require "phub.internal.sorted_keys"

local pending = {}

local KINDS = { "overdue_timer", "overdue_schedule", "schedule", "task", "open_method", "unsent_cast",
  "unreadable_state" }
local UNKNOWN = "?"

---@class phub.restore.work
---@field kind string
---@field type? string  nil: the children are no actors
---@field method? string
---@field count integer

---@class phub.restore.pending: phub.restore.observer
---@field groups table<string, table<string, phub.restore.work>>  by kind, and by type and method
local Pending = {}
Pending.__index = Pending

---@return phub.restore.pending
function pending.new()
  local groups = {}
  for _, kind in ipairs(KINDS) do groups[kind] = {} end
  return setmetatable({ groups = groups }, Pending)
end

---@param id string
---@return boolean
local function runs_job(id) return id:find "^_task%." ~= nil or id:find "^_map:" ~= nil end

---@param key string  packed
---@return "timer"|"journal"|"cast"|nil
local function role_of(key)
  if not entries.is_once_record(key) then return "timer" end
  local name = core.once_unpack(key)
  if name == once.JOURNAL then return "journal" end
  return name:sub(1, 1) == once.CAST and "cast" or nil
end

---@type phub.backup.filter
function Pending.keeps(kind, id, key)
  if kind == entries.RECORD then return role_of(key) ~= nil end
  if kind:upper() == entries.STATE then return runs_job(id) end
  return kind == entries.DELETED_RECORD
end

---@param kind string
---@param type_name? string
---@param method? any
---@param count? integer
function Pending:add(kind, type_name, method, count)
  if type(method) ~= "string" then method = UNKNOWN end
  local group, name = self.groups[kind], type_name and type_name .. "." .. method or ""
  group[name] = group[name] or { kind = kind, type = type_name, method = type_name and method, count = 0 }
  group[name].count = group[name].count + (count or 1)
end

---@param body? string  a packed message
---@return any[]  of an actor, the method and its arguments
local function message_of(body)
  local message = body and core.once_unpack(body)
  return type(message) == "table" and message or {}
end

---@param timer string  its name
---@return string
local function method_of(timer) return timer:match "^[^(]*" end

--- The items of a map count as tasks.
---@param packed string  the state of a task or a map
function Pending:add_job(packed)
  local _, state = core.state_value(packed)
  if not state or not state.job then return end
  if state.outcome or state.is_cancelled then return end
  local count = state.count and state.count - state.started or 1
  if count > 0 then self:add("task", state.job.type, state.job.name, count) end
end

---@param cast phub.once.message
function Pending:add_cast(cast)
  if cast.kind == "cancel" then return end
  if cast.hub ~= registry.HUB then return self:add "unsent_cast" end
  local target = type(cast.to) == "table" and cast.to.id or cast.to --[[@as string]]
  local method, job = table.unpack(message_of(cast.body), 1, 2)
  if runs_job(target) and method == "start" then return self:add("task", job.type, job.name) end
  if not target:find "^_" then self:add("unsent_cast", actor_ids.type_of(target), method) end
end

---@param type_name? string
---@param timer phub.once.timer
---@param is_running boolean  it is counted as an open method
function Pending:add_timer(type_name, timer, is_running)
  local is_overdue = timer.due <= core.wall() and not is_running
  if restored.schedule_of(timer) then
    self:add(is_overdue and "overdue_schedule" or "schedule", type_name, method_of(timer.name))
  elseif is_overdue then
    self:add("overdue_timer", type_name, method_of(timer.name))
  end
end

---@param child phub.backup.child
---@param has_actors boolean
function Pending:add_child(child, has_actors)
  local timers, input = {}, nil
  for key, value in pairs(child.records) do
    local role = role_of(key)
    if role == "cast" then self:add_cast((core.once_unpack(value))) end
    if role == "journal" then input = core.once_unpack(value).message end
    local name, record = entries.timer_of(key, value)
    if name and record then table.insert(timers, restored.timer_of(name, record)) end
  end
  local is_hidden = has_actors and child.id:find "^_"
  if is_hidden then
    if child.state then self:add_job(child.state) end
    return
  end
  local type_name = has_actors and actor_ids.type_of(child.id) or nil
  local running = input and input.timer
  if input then self:add("open_method", type_name, running and method_of(running) or message_of(input.body)[1]) end
  for _, timer in ipairs(timers) do self:add_timer(type_name, timer, timer.name == running) end
end

--- A record of a later release must not prevent the restore.
---@param child phub.backup.child
---@param hub string
function Pending:visit(child, hub)
  if not pcall(self.add_child, self, child, hub == registry.HUB) then self:add "unreadable_state" end
end

---@return phub.restore.work[]
function Pending:list()
  local list = {}
  for _, kind in ipairs(KINDS) do
    local group = self.groups[kind]
    for _, name in ipairs(sorted_keys(group)) do table.insert(list, group[name]) end
  end
  return list
end

---@param write fun(line: string)
function Pending:show(write)
  local list = self:list()
  if not list[1] then return write "The backup has no overdue or unfinished work." end
  write "The restored hub will run this work, even if the original has done it since:"
  for _, work in ipairs(list) do
    local place = work.type and (": %s.%s"):format(work.type, work.method) or ""
    write("  " .. bulk.counted(work.count, (work.kind:gsub("_", " "))) .. place)
  end
end

return pending
