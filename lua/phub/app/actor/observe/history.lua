-- The option `history`: each method that changes a field or a row adds an entry, in the same commit.
--
-- The entries are a group of phub.app.actor.state.records, whose keys from 1 on are the slots of a ring. So an entry costs one record.
-- A type without the option hides its old entries but keeps them, because its code may be that of a rollback.
local core = require "phub.core"
local excerpts = require "phub.inspect.excerpts"
local hub_states = require "phub.hub.states"
local records = require "phub.app.actor.state.records"
local registry = require "phub.app.actor.base.registry"
local senders = require "phub.app.actor.observe.senders"
local value_text = require "phub.internal.value_text"

local history = { MAX_ENTRIES = 10000 }

local GROUP = "history"
local MAX_FIELDS = 32 -- in one entry
local KEY_BYTES = 100

local next = core.unordered_next

---@class phub.actor.history_entry
---@field number integer  from 1, for each life of the actor
---@field time integer  ms since 1970
---@field method string
---@field sender string
---@field outcome "ok"|"refused"
---@field reason? any  of the refusal
---@field reason_cut? phub.excerpt.cut
---@field changes table<string, phub.actor.history_change>  by top-level field
---@field omitted? integer  further fields that have changed
---@field rows? table<string, integer>  by collection, how many rows were written or deleted
---@field trace_id? string

---@class phub.actor.history_change
---@field old any
---@field new any
---@field old_cut? phub.excerpt.cut
---@field new_cut? phub.excerpt.cut

---@class phub.actor.history_record  Storages hold this form, so it must stay readable.
---@field [1] integer  number
---@field [2] integer  time
---@field [3] string  method
---@field [4] string  sender
---@field [integer] any  from 5 on, each field's name, old value and new value
---@field reason? any
---@field cuts? table<integer|"reason", phub.excerpt.cut>  by the keys of the shortened values. 0.10.0 has stored none
---@field omitted? integer
---@field rows? table<string, integer>
---@field trace_id? string

--- What an instance knows of its last commit. A method that fails to commit ends its instance, and this with it.
---@class phub.actor.history
---@field values table<any, any>  the fields; a table is packed
---@field is_table table<any, boolean>
---@field slot? integer  of the newest entry, once the ring has been searched
---@field number? integer  of that entry

-- ---- The ring

---@param get fun(slot: integer): phub.actor.history_record?
---@return phub.actor.history_record[]  the oldest first
local function read_ring(get)
  local all = {}
  for slot = 1, math.huge do
    all[slot] = get(slot)
    if not all[slot] then break end
  end
  table.sort(all, function(a, b) return a[1] < b[1] end)
  return all
end

local function shrink_ring(instance, get, size)
  local all = read_ring(get)
  for slot = 1, #all do records.put(instance, GROUP, slot, all[#all - size + slot]) end
end

-- The numbers rise from the first slot up to the newest entry, and are lower or absent after it.
---@return integer slot, integer number
local function find_end(instance, size)
  local function get(slot) return records.get(instance, GROUP, slot) end
  if get(size + 1) then shrink_ring(instance, get, size) end
  local first, low, high = get(1), 1, size
  if not first then return 0, 0 end
  while low < high do
    local middle = (low + high + 1) // 2
    local record = get(middle)
    if record and record[1] > first[1] then low = middle else high = middle - 1 end
  end
  return low, get(low)[1]
end

local function append(instance, last, record)
  local size = instance.def.history
  if not last.slot then last.slot, last.number = find_end(instance, size) end
  last.slot, last.number = last.slot % size + 1, last.number + 1
  record[1] = last.number
  records.put(instance, GROUP, last.slot, record)
end

-- ---- Writing

local function remember(last, key, value)
  local is_table = type(value) == "table"
  if is_table then value = assert(core.once_pack(value, "state")) end
  last.values[key], last.is_table[key] = value, is_table or nil
end

--- For before an instance's first method. The saved state would not do, since it may be that from before a migration.
---@param fields table
---@return phub.actor.history
function history.new(fields)
  local last = { values = {}, is_table = {} }
  for key, value in next, fields do remember(last, key, value) end
  return last
end

local function changed_keys(last, fields)
  local keys, values, is_table = {}, last.values, last.is_table
  for key, new in next, fields do
    local old = values[key]
    local is_same
    if is_table[key] then
      is_same = core.equals_packed(new, old)
    else
      is_same = excerpts.is_same(old, new)
    end
    if not is_same then keys[#keys + 1] = key end
  end
  for key in next, values do
    if rawget(fields, key) == nil then keys[#keys + 1] = key end
  end
  return keys
end

local function name_of(key)
  if type(key) == "string" and utf8.len(key) then return (excerpts.value(key)) end
  return ("[%s]"):format(value_text.short(key, KEY_BYTES))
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

local function note_cut(record, key, cut)
  if not cut then return end
  record.cuts = record.cuts or {}
  record.cuts[key] = cut
end

-- Puts the field's name, its old value and its new value into the record, from `at` on.
local function add_change(record, at, last, fields, key)
  local old = last.values[key]
  if last.is_table[key] then old = core.once_unpack(old) end
  local short_old, short_new, old_cut, new_cut = excerpts.change(old, rawget(fields, key))
  record[at], record[at + 1], record[at + 2] = name_of(key), short_old, short_new
  note_cut(record, at + 1, old_cut)
  note_cut(record, at + 2, new_cut)
end

--- Adds the entry of a method that has returned and has left an actor, unless the method has changed nothing.
---@param instance phub.actor.instance
---@param transaction? phub.rows.transaction
function history.record(instance, transaction)
  local call, fields, last = instance.call, instance.data, instance.history ---@type any, any, any
  local keys, rows = changed_keys(last, fields), transaction and transaction:count_writes()
  if #keys == 0 and not rows then return end
  local message, input = call.message, call.run.message
  if #keys > MAX_FIELDS then put_declared_first(keys, instance.def.state) end
  local record = { 0, core.wall(), call.method, excerpts.name(senders.text(senders.of(message, input))), nil, nil, nil }
  for i = 1, #keys do
    local key, at = keys[i], 3 * i + 2
    if i <= MAX_FIELDS then add_change(record, at, last, fields, key) end
    remember(last, key, rawget(fields, key))
  end
  record.trace_id, record.rows = senders.trace_id(message, input), rows
  if call.reply.reason ~= nil then
    local reason, cut = excerpts.value(call.reply.reason)
    record.reason = reason
    note_cut(record, "reason", cut)
  end
  if #keys > MAX_FIELDS then record.omitted = #keys - MAX_FIELDS end
  append(instance, last, record)
end

--- Deletes all entries with the commit of the running message.
---@param instance phub.actor.instance
function history.drop(instance)
  local slot = 1
  while records.get(instance, GROUP, slot) do
    records.put(instance, GROUP, slot, nil)
    slot = slot + 1
  end
end

-- ---- Reading

---@param record phub.actor.history_record
---@return phub.actor.history_entry
local function entry_of(record)
  local changes, cuts = {}, record.cuts or {}
  for at = 5, math.huge, 3 do
    if not record[at] then break end
    changes[record[at]] = { old = record[at + 1], new = record[at + 2], old_cut = cuts[at + 1], new_cut = cuts[at + 2] }
  end
  return { number = record[1], time = record[2], method = record[3], sender = record[4], changes = changes,
    outcome = record.reason == nil and "ok" or "refused", reason = record.reason, omitted = record.omitted,
    reason_cut = cuts.reason, rows = record.rows, trace_id = record.trace_id }
end

local function read_saved(id, timeout)
  local pieces = {}
  local ok, err = hub_states.read_whole(registry.HUB, id, timeout,
    function(more) table.move(more, 1, #more, #pieces + 1, pieces) end)
  if ok then return core.state_unpack(table.concat(pieces)) end
  if err and (err.code == "no_child" or err.code == "not_found") then return {} end
  return nil, err
end

--- True if the actor stores entries, even hidden ones. Wakes nobody.
---@param id string
---@param timeout number
---@return boolean?
---@return phub.error?
function history.is_stored(id, timeout)
  local saved, err = read_saved(id, timeout)
  if not saved then return nil, err end
  return saved.state ~= nil and records.find(saved, GROUP, 1) ~= nil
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
  if not def.history then
    return nil, core.error("invalid_argument",
      ("actor type %s keeps no history: declare it with an option such as history = 100"):format(def.name))
  end
  local saved, err = read_saved(id, timeout)
  if not saved then return nil, err end
  if saved.state == nil then return nil, core.error("no_child", "there is no actor " .. id) end
  local ring = read_ring(function(slot) return records.find(saved, GROUP, slot) end)
  local entries = {}
  for i, record in ipairs(ring) do entries[i] = entry_of(record) end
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
