-- Makes rows of whole states, as this node's code would see them. Wakes no actor, and stores nothing.
local actor_names = require "phub.internal.actor_names"
local core = require "phub.app.core"
local fields = require "phub.app.find.fields"
local hub_states = require "phub.hub.states"
local in_use = require "phub.app.in_use"
local order = require "phub.app.find.order"
local program = require "phub.internal.program"
local task = require "phub.app.find.task"
local value_text = require "phub.internal.value_text"

local states = {}

local HUB = actor_names.HUB
local TEXT_BYTES = 255 -- so no field is shortened
local UNUSABLE = "migrate_state fails for some states of %s, so finds judge those as they are stored: run phub check"

--- A state that the code cannot use is judged as it is stored, so that one such actor takes no list down.
---@param def phub.actor.definition
---@param name string
---@param packed string
---@return any
local function decode(def, name, packed)
  local state, err = in_use.decode_actor(def, name, packed)
  if not err then return state end
  if err.code == "bad_state" then program.advise(def.place, UNUSABLE, def.name) end
  return (select(2, core.state_value(packed)))
end

--- Only selected values are whole at any size.
---@param plan phub.find.plan
---@param state table
---@return table<string, phub.value_text.short>
local function texts_of(plan, state)
  local texts = {}
  for _, field in ipairs(plan.select or {}) do
    local value = rawget(state, field)
    if value ~= nil then texts[field] = { text = value_text.whole(value) } end
  end
  if plan.select then return texts end
  for field, value in core.unordered_next, state do
    if fields.is_name(field) then
      local text, is_cut = value_text.short(value, TEXT_BYTES)
      texts[field] = { text = text, is_cut = is_cut }
    end
  end
  return texts
end

---@param plan phub.find.plan
---@param name string
---@param state any
---@return phub.find.row?  nil if the state does not match
local function row_of(plan, name, state)
  if type(state) ~= "table" then return nil end
  for _, condition in ipairs(plan.conditions) do
    if not order.meets(condition, fields.normalise(rawget(state, condition.field))) then return nil end
  end
  if plan.has_texts then
    local sorted_by = plan.order and { [plan.order] = fields.normalise(rawget(state, plan.order)) }
    return { name = name, fields = sorted_by or {}, texts = texts_of(plan, state) }
  end
  local shown = {}
  for _, field in ipairs(plan.select or {}) do
    local value = rawget(state, field)
    if type(value) == "number" then value = fields.normalise(value) end -- JSON has neither NaN nor infinity
    shown[field] = value
  end
  if plan.select or plan.is_count then return { name = name, fields = shown } end
  for field, value in core.unordered_next, state do
    if fields.is_name(field) then shown[field] = fields.normalise(value) end
  end
  return { name = name, fields = shown }
end

---@param ids string[]
---@param is_read table<string, true>
---@return string[]
local function unread(ids, is_read)
  local rest = {}
  for _, id in ipairs(ids) do
    if not is_read[id] then table.insert(rest, id) end
  end
  return rest
end

---@param def phub.actor.definition
---@param plan phub.find.plan
---@param ids string[]
---@param deadline number
---@return phub.find.row[]?, phub.error?
local function read(def, plan, ids, deadline)
  local rows, is_read = {}, {}
  if core.find_database(HUB) then
    local found, err = require "phub.app.find.postgres".states(HUB, ids, deadline)
    if not found then return nil, err end
    local pace = task.pacer()
    for id, packed in core.unordered_next, found do
      local name = id:sub(#def.name + 2)
      rows[#rows + 1] = row_of(plan, name, decode(def, name, packed))
      is_read[id] = true
      pace()
    end
    ids = unread(ids, is_read)
  end
  while ids[1] do
    local entries = {}
    local function take(part) table.move(part, 1, #part, #entries + 1, entries) end
    local ok, problem = hub_states.read(HUB, ids, task.left(deadline), take, "bare")
    if not ok then return nil, problem end
    for _, entry in ipairs(entries) do
      local err, name = entry.err, entry.id:sub(#def.name + 2)
      if err and err.code ~= "no_child" and err.code ~= "not_found" then return nil, err end
      if not (err or is_read[entry.id]) then rows[#rows + 1] = row_of(plan, name, decode(def, name, entry.packed)) end
      is_read[entry.id] = true
    end
    ids = unread(ids, is_read)
  end
  if core.once_is_stopping(HUB) then return nil, core.error("not_alive", "the hub of actors is stopping") end
  return rows
end

--- The rows of those actors that meet the plan's conditions. A migration runs in another process than the caller, which
--- may be a method.
---@param def phub.actor.definition
---@param plan phub.find.plan
---@param ids string[]
---@param deadline number
---@return phub.find.row[]?, phub.error?
function states.rows(def, plan, ids, deadline)
  return task.retry(deadline, function()
    return task.spawn(read, def, plan, ids, deadline):await(task.left(deadline))
  end)
end

return states
