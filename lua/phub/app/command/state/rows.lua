-- The rows of an actor in `phub state get` and `set`: between their records and the field "rows" of a line.
local core = require "phub.app.core"
local format = require "phub.app.rows.format"

local state_rows = {}

---@class phub.command.state_rows.item
---@field key phub.rows.key
---@field version? integer
---@field value any

---@alias phub.command.state_rows.field table<string, { last?: integer, items: phub.command.state_rows.item[] }>

-- The records of phub.app.actor.state.records lie among the rows, and are neither shown nor replaced.
local function own_rows(saved)
  local rows, hidden = {}, format.prefix ""
  for name, record in pairs(saved.rows or {}) do rows[name] = name:sub(1, #hidden) ~= hidden and record or nil end
  return rows
end

--- The field "rows" for a result of core.state_unpack that has its rows.
---@param saved table
---@return phub.command.state_rows.field
function state_rows.field(saved)
  local field = {}
  for name, tally in pairs(saved.summary.collections) do field[name] = { last = tally.last, items = {} } end
  for name, record in pairs(own_rows(saved)) do
    local collection, key = format.parse(name)
    table.insert(field[collection].items, { key = key, version = record[1], value = core.once_unpack(record[2]) })
  end
  for _, collection in pairs(field) do
    table.sort(collection.items, function(a, b) return core.row_key_is_less(a.key, b.key) end)
  end
  return field
end

local EXPECTED = '"rows": an object such as {"messages": {"items": [{"key": 1, "value": ...}]}} expected'

local function refuse(problem, ...) error { problem = problem:format(...) } end

local function has_only(value, fields)
  if type(value) ~= "table" then return false end
  for name in pairs(value) do
    if not fields[name] then return false end
  end
  return true
end

local function is_list(value)
  if type(value) ~= "table" then return false end
  local count = 0
  for _ in pairs(value) do count = count + 1 end
  return count == #value
end

local function record_of(name, item, version)
  if not has_only(item, { key = true, version = true, value = true }) or item.value == nil then refuse(EXPECTED) end
  local key, its_version = format.key(item.key), item.version or version
  if not key then refuse("a key of %s is no integer and no string of up to %d bytes", name, format.MAX_KEY_BYTES) end
  if math.type(its_version) ~= "integer" or its_version < 1 or its_version > version then
    refuse("the version of the row %s of %s is no integer from 1 to the state's version", core.text(key), name)
  end
  local packed, err = core.state_pack(item.value)
  if not packed or #packed > format.MAX_ROW_BYTES then
    refuse("the row %s of %s cannot be saved: %s", core.text(key), name, err and err.message or "it exceeds 1 MiB")
  end
  return key, { its_version, packed }
end

local function add_collection(records, tally, name, given, version)
  local is_valid = format.is_collection(name) and has_only(given, { last = true, items = true }) and
    is_list(given.items)
  if not is_valid or math.type(given.last or 0) ~= "integer" then refuse(EXPECTED) end
  tally.last = math.max(tally.last, given.last or 0)
  for _, item in ipairs(given.items) do
    local key, record = record_of(name, item, version)
    local record_name = format.name(format.prefix(name), key)
    if records[record_name] then refuse("the key %s occurs twice in %s", core.text(key), name) end
    records[record_name], tally.count, tally.bytes = record, tally.count + 1, tally.bytes + format.size(key, record)
    if type(key) == "number" then tally.last = math.max(tally.last, key) end
  end
end

local function pack_change(name, value)
  return (#name < 256 and string.pack("Bs1", 0xc4, name) or string.pack(">Bs2", 0xc5, name)) .. core.state_pack(value)
end

local function totals(tallies)
  local count, bytes = 0, 0
  for _, tally in pairs(tallies) do count, bytes = count + tally.count, bytes + tally.bytes end
  return count, bytes
end

local function changes_of(saved, field, version)
  local old, old_tallies = own_rows(saved), saved.summary and saved.summary.collections or {}
  local records, tallies, changes, is_changed = {}, {}, {}, false
  if type(field) ~= "table" then refuse(EXPECTED) end
  for name, tally in pairs(old_tallies) do tallies[name] = { count = 0, bytes = 0, last = tally.last } end
  for name, given in pairs(field) do
    tallies[name] = tallies[name] or { count = 0, bytes = 0, last = 0 }
    add_collection(records, tallies[name], name, given, version)
    is_changed = is_changed or tallies[name].last ~= (old_tallies[name] and old_tallies[name].last or 0)
  end
  for name, record in pairs(records) do
    if old[name] and old[name][1] == record[1] and core.once_hash(old[name][2]) == core.once_hash(record[2]) then
      local tally = tallies[format.parse(name)]
      tally.bytes = tally.bytes + #old[name][2] - #record[2]
    else
      changes[#changes + 1] = pack_change(name, record)
    end
  end
  for name in pairs(old) do changes[#changes + 1] = not records[name] and pack_change(name, nil) or nil end
  local count, bytes = totals(tallies)
  local old_count, old_bytes = totals(old_tallies)
  if count > math.max(old_count, format.MAX_ROWS) or bytes > math.max(old_bytes, format.MAX_BYTES) then
    refuse("an actor can have %d rows and %d MiB in them", format.MAX_ROWS, format.MAX_BYTES >> 20)
  end
  if not changes[1] and not is_changed then return "" end
  return table.concat(changes) .. pack_change(format.SUMMARY, { revision = core.once_random(), collections = tallies })
end

--- The changes of records that give an actor exactly the rows of `field`. Empty if it has those already.
---@param saved table  from core.state_unpack, with its rows
---@param field any  as the user has given it
---@param version integer  of the new state
---@return string? changes
---@return string? problem
function state_rows.changes(saved, field, version)
  local ok, result = pcall(changes_of, saved, field, version)
  if ok then return result end
  return nil, type(result) == "table" and rawget(result, "problem") or error(result, 0)
end

return state_rows
