-- What the application layer keeps in a process, for `phub inspect` and `phub ps`.
local actor_names = require "phub.internal.actor_names"
local core = require "phub.core"
local in_use = require "phub.app.in_use"

local processes = {}

---@param pid phub.pid
---@return phub.once.input?
function processes.input_of(pid) return in_use.once and in_use.once.input_of(pid) end

---@param module table
---@param state any
---@return any
function processes.visible_state(module, state)
  if not in_use.once then return state end
  return in_use.once.visible_state(module, state)
end

---@param pid phub.pid
---@param hub_id string
---@return phub.memory.contents?
function processes.contents_of(pid, hub_id)
  local instance = core.once_instance(pid)
  if not instance then return nil end
  local is_actor = hub_id == actor_names.HUB and type(instance.state) == "table"
  local actor = is_actor and instance.state or {}
  local contents = { shared = actor.def, rows = actor.store and { actor.store } }
  if actor.def then contents.owner = instance.host.owner_of(actor) end
  if instance.journal then
    local tables = { instance.journal, instance.run }
    -- During a replay, the stack refers to the entries too.
    for _, entry in pairs(instance.journal.entries) do table.insert(tables, entry) end
    contents.journals = tables
  end
  return contents
end

return processes
