-- The option `history`: each method that changes a field or a row adds an entry, in the same commit.
--
-- The entries are a group of phub.actor.records, by number. Its key "range" holds the first and the last number.
local core = require "phub.core"
local excerpts = require "phub.actor.excerpts"
local hub_states = require "phub.hub.states"
local records = require "phub.actor.records"
local registry = require "phub.actor.registry"
local senders = require "phub.actor.senders"

local history = { MAX_ENTRIES = 10000 }

local GROUP, RANGE = "history", "range"
local MAX_FIELDS = 32 -- in one entry

local next = core.unordered_next

---@class phub.actor.history_entry
---@field number integer  from 1, for each life of the actor
---@field time integer  ms since 1970
---@field method string
---@field sender string
---@field outcome "ok"|"refused"
---@field reason? any  of the refusal
---@field changes table<string, { old: any, new: any }>  by top-level field
---@field omitted? integer  further fields that have changed
---@field rows? table<string, integer>  by collection, how many rows were written or deleted
---@field trace_id? string

---@class phub.actor.history_record  Storages hold this form, so it must stay readable.
---@field [1] integer  time
---@field [2] string  method
---@field [3] string  sender
---@field [4] { [1]: string, [2]: any, [3]: any }[]  each field's name, old value and new value
---@field reason? any
---@field omitted? integer
---@field rows? table<string, integer>
---@field trace_id? string

---@class phub.actor.snapshot  the fields before a method
---@field values table<any, any>  a table is packed
---@field is_table? table<any, true>

-- ---- Writing

--- Taken before each method, and not from the saved state, which may be that from before a migration.
---@param fields table
---@return phub.actor.snapshot
function history.snapshot(fields)
  local values, is_table = {}, nil
  for key, value in next, fields do
    if type(value) == "table" then
      is_table = is_table or {}
      value, is_table[key] = assert(core.once_pack(value, "state")), true
    end
    values[key] = value
  end
  return { values = values, is_table = is_table }
end

local function changed_keys(before, fields)
  local keys, values, is_table = {}, before.values, before.is_table
  for key, new in next, fields do
    local old = values[key]
    local is_same
    if is_table and is_table[key] then
      is_same = core.equals_packed(new, old)
    else
      is_same = old == new or old ~= old and new ~= new
    end
    if not is_same then keys[#keys + 1] = key end
  end
  for key in next, values do
    if rawget(fields, key) == nil then keys[#keys + 1] = key end
  end
  return keys
end

local function name_of(key)
  return type(key) == "string" and excerpts.value(key) or ("[%s]"):format(excerpts.text(key))
end

-- Of too many fields those are kept that the type declares, since `self` may also serve as a map.
local function put_declared_first(keys, declared)
  local count = 0
  for i, key in ipairs(keys) do
    if declared[key] ~= nil then
      count = count + 1
      keys[i], keys[count] = keys[count], key
    end
  end
end

local function changes_of(keys, before, fields)
  local changes = {}
  for i = 1, math.min(#keys, MAX_FIELDS) do
    local key = keys[i]
    local old = before.values[key]
    if before.is_table and before.is_table[key] then old = core.once_unpack(old) end
    changes[i] = { name_of(key), excerpts.value(old), excerpts.value(rawget(fields, key)) }
  end
  return changes
end

local function append(instance, record)
  local range = records.get(instance, GROUP, RANGE)
  local first, last = range and range[1] or 1, range and range[2] + 1 or 1
  records.put(instance, GROUP, last, record)
  while last - first >= instance.def.history do
    records.put(instance, GROUP, first, nil)
    first = first + 1
  end
  records.put(instance, GROUP, RANGE, { first, last })
end

--- Adds the entry of a method that has returned and has left an actor, unless the method has changed nothing.
---@param instance phub.actor.instance
---@param before phub.actor.snapshot
---@param transaction? phub.rows.transaction
function history.record(instance, before, transaction)
  local call, fields = assert(instance.call), assert(instance.data)
  local keys, rows = changed_keys(before, fields), transaction and transaction:count_writes()
  if #keys == 0 and not rows then return end
  local message, input = call.message, call.run.message
  if #keys > MAX_FIELDS then put_declared_first(keys, instance.def.state) end
  local record = { core.wall(), call.method, excerpts.name(senders.text(senders.of(message, input))),
    changes_of(keys, before, fields) }
  record.reason, record.trace_id = excerpts.value(call.reply.reason), senders.trace_id(message, input)
  record.rows, record.omitted = rows, #keys > MAX_FIELDS and #keys - MAX_FIELDS or nil
  append(instance, record)
end

-- ---- Reading

---@param record phub.actor.history_record
---@return phub.actor.history_entry
local function entry_of(number, record)
  local changes = {}
  for _, change in ipairs(record[4]) do changes[change[1]] = { old = change[2], new = change[3] } end
  return { number = number, time = record[1], method = record[2], sender = record[3], changes = changes,
    outcome = record.reason == nil and "ok" or "refused", reason = record.reason, omitted = record.omitted,
    rows = record.rows, trace_id = record.trace_id }
end

local function read_saved(id, timeout)
  local pieces = {}
  local ok, err = hub_states.read_whole(registry.HUB, id, timeout,
    function(more) table.move(more, 1, #more, #pieces + 1, pieces) end)
  if ok then return core.state_unpack(table.concat(pieces)) end
  if err and (err.code == "no_child" or err.code == "not_found") then return {} end
  return nil, err
end

--- The committed entries of an actor on any node, the oldest first. Does not wait for a method.
---@param id string
---@param timeout number
---@return phub.actor.history_entry[]?
---@return phub.error?  `invalid_argument`, `no_child`, or why the state cannot be reached
function history.read(id, timeout)
  local def = registry.parse_id(id)
  if not def then
    return nil, core.error("invalid_argument", id .. " is not TYPE:NAME for an actor type of this node")
  end
  local saved, err = read_saved(id, timeout)
  if not saved then return nil, err end
  local range = records.find(saved, GROUP, RANGE)
  if not range and not def.history then
    return nil, core.error("invalid_argument",
      ("actor type %s keeps no history: declare it with an option such as history = 100"):format(def.name))
  end
  if saved.state == nil then return nil, core.error("no_child", "there is no actor " .. id) end
  local entries = {}
  for number = range and range[1] or 1, range and range[2] or 0 do
    entries[#entries + 1] = entry_of(number, records.find(saved, GROUP, number))
  end
  return entries
end

--- Answers `phub history`.
---@param say phub.peer.say
---@param id string
---@param timeout number
---@return true?
---@return phub.error?
function history.answer(say, id, timeout)
  local entries, err = history.read(id, timeout)
  if entries then say(entries) end
  return entries and true, err
end

return history
