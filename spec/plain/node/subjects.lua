-- The node's side of model/: the children that the model knows, and a journal of what happens to them here.
-- Pids leave this module as text.
local hook_data = require "spec.plain.checks.hook_data"
local marks = require "spec.plain.node.marks"
local phub = require "phub"
local report = require "spec.plain.report"

local subjects = {}

local journals = {} -- by hub, since its first `take_journal`: lists of { kind, data }
local is_broken = false

local function as_plain(value)
  if type(value) == "userdata" then return tostring(value) end
  if type(value) ~= "table" then return value end
  local copy = {}
  for key, item in pairs(value) do copy[key] = as_plain(item) end
  return copy
end

local function note(hub_id, kind, data)
  if journals[hub_id] then table.insert(journals[hub_id], { kind = kind, data = as_plain(data) }) end
end

local server = {}

function server.init(subject) return { version = subject.version } end

-- The version is that of the spec, and not that of an earlier instance.
function server.alter_handover_state(state) return state end

function server.handle_call(state) return { version = state.version, node = phub.node.self() } end

---@param subject { hub: string, id: string, version: integer, fails?: boolean }
function subjects.start(subject, ...)
  marks.check(...)
  local pid = not (is_broken or subject.fails) and assert(phub.gen_server.start_link(server, subject)) or nil
  note(subject.hub, "start", { id = subject.id, pid = pid, version = subject.version })
  return pid, not pid and "on purpose" or nil
end

--- A handler that checks the hook's data, and notes it. It runs before the one that changes specs.
---@param name string  a field of phub.hook
function subjects.handler(hub_id, name)
  return { id = "journal", p = 10, fn = function(data)
    if not hook_data.is_right(name, data) then report.fail("%s has the data %s", name, report.show(data)) end
    note(hub_id, name, data)
  end }
end

--- Returns the entries since the last call.
function subjects.take_journal(hub_id)
  local journal = journals[hub_id] or {}
  journals[hub_id] = {}
  return journal
end

function subjects.set_broken(is) is_broken = is end

---@return table<string, { spec: table, instances: table, metadata: table }>
function subjects.look_up(hub_id, ids)
  local registry = {}
  for _, id in ipairs(ids) do
    local spec, instances, metadata = phub.child_lookup(hub_id, id, { with_metadata = true })
    registry[id] = spec and { spec = spec, instances = as_plain(instances), metadata = metadata }
  end
  return registry
end

--- Calls a function of phub, and awaits its future. The registry is read at once.
---@param name string  such as "phub.drain"
---@param ids string[]  of the registry
---@return { value: any, err: table?, registry: table }
function subjects.request(name, ids, hub_id, ...)
  local module, field = name:match "(.*)%.(.*)"
  local value, err = (module == "phub" and phub or phub[module])[field](hub_id, ...)
  if phub.future.is(value) then value, err = value() end
  return { value = as_plain(value), err = as_plain(err), registry = subjects.look_up(hub_id, ids) }
end

return subjects
