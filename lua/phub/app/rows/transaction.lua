-- The rows as one run of a method sees them: the saved rows, and over them the method's own writes.
--
-- The writes stay here until the method has returned. A checkpoint in the middle of a method must not commit them, so
-- that a replay begins with the same rows as the first run did, and the journal needs no entries for rows.
local core = require "phub.core"
local errors = require "phub.internal.error"
local format = require "phub.app.rows.format"
local indexes = require "phub.app.rows.index"
local sorted_keys = require "phub.internal.sorted_keys"

local transactions = {}

---@class phub.rows.rules  of an actor type
---@field rows table<string, { keep?: integer }>
---@field state_version integer
---@field migrate_row? fun(collection: string, value: any, from_version: integer): any

---@class phub.rows.collection  within a transaction
---@field name string
---@field prefix string
---@field keep? integer
---@field tally phub.rows.tally
---@field writes table<phub.rows.key, phub.rows.record|false>  false: deleted
---@field attached table<phub.rows.key, table>  the tables that `get` has returned
---@field originals table<phub.rows.key, string>  packed: what each of those tables held then
---@field listed? table<phub.rows.key, table>  the copies that `list` has given to a method, until their rows are written
---@field index? phub.rows.index  with the writes
---@field owns_index? boolean  false while `index` is that of the store

---@class phub.rows.transaction
---@field store phub.rows.store
---@field rules phub.rows.rules
---@field may_refuse fun(): boolean  false once a refusal would suspend the actor
---@field shares_room? fun(): boolean  false without the rule shared_room, where `keep` drops only a collection's own rows
---@field collections table<string, phub.rows.collection>  those that the method has used
---@field listed_at? table<table, string|false>  the program's line for each of those copies, until it is put anywhere
---@field count integer  of all collections
---@field bytes integer
local Transaction = {}
Transaction.__index = Transaction

local next = core.unordered_next

local FULL =
  ("the actor is full: it can have %d rows and %d MiB in them"):format(format.MAX_ROWS, format.MAX_BYTES >> 20)
transactions.FULL = FULL
local LARGE = ("a row can have %d MiB"):format(format.MAX_ROW_BYTES >> 20)

---@param store phub.rows.store
---@param rules phub.rows.rules
---@param may_refuse fun(): boolean
---@param shares_room? fun(): boolean  needed for writes
---@return phub.rows.transaction
function transactions.new(store, rules, may_refuse, shares_room)
  local count, bytes = 0, 0
  for _, tally in next, store.tallies do count, bytes = count + tally.count, bytes + tally.bytes end
  return setmetatable({ store = store, rules = rules, may_refuse = may_refuse, shares_room = shares_room,
    collections = {}, count = count, bytes = bytes }, Transaction)
end

---@param name string  of a declared collection
---@return phub.rows.collection
function Transaction:collection(name)
  if self.collections[name] then return self.collections[name] end
  local saved = self.store.tallies[name] or { count = 0, bytes = 0, last = 0 }
  self.collections[name] = { name = name, prefix = format.prefix(name), keep = self.rules.rows[name].keep, writes = {},
    attached = {}, originals = {}, tally = { count = saved.count, bytes = saved.bytes, last = saved.last },
    index = self.store.indexes[name] }
  return self.collections[name]
end

-- ---- Records

local function record_of(self, c, key)
  local written = c.writes[key]
  if written ~= nil then return written or nil end
  return self.store:record(format.name(c.prefix, key))
end

local function index_write(c, key, record)
  if not c.owns_index then c.index, c.owns_index = c.index:clone(), true end
  if record then c.index:insert(key) else c.index:remove(key) end
end

local function index_of(self, c)
  if c.index then return c.index end
  c.index = self.store:index(c.name)
  for key, record in next, c.writes do index_write(c, key, record) end
  return c.index
end

local function write(self, c, key, old, new)
  local rows, bytes = (new and 1 or 0) - (old and 1 or 0), format.size(key, new) - format.size(key, old)
  local tally = c.tally
  tally.count, tally.bytes, self.count, self.bytes = tally.count + rows, tally.bytes + bytes, self.count + rows,
    self.bytes + bytes
  if new and type(key) == "number" and key > tally.last then tally.last = key end
  c.writes[key], c.attached[key] = new or false, nil
  if c.listed then c.listed[key] = nil end
  if c.index and rows ~= 0 then index_write(c, key, new) end
end

--- The value of a row in the type's version, and that value packed. Raises if migrate_row fails.
---@param rules phub.rows.rules
---@param collection string
---@param record phub.rows.record
---@return any, string
function transactions.decode(rules, collection, record)
  local version, value, migrate = record[1], core.once_unpack(record[2]), rules.migrate_row
  if version == rules.state_version or not migrate then return value, record[2] end
  local migrated = migrate(collection, value, version)
  if migrated == nil then migrated = value end
  local packed, err = core.once_pack(migrated, "the result of migrate_row")
  return core.once_unpack(packed or error(err, 0)), packed
end

-- ---- Limits

local function refuse(why) error(errors.new("refused", why, { reason = "too_large", details = why }), 0) end

local function pack(self, c, value)
  local packed, err = core.once_pack(value, "a row of " .. c.name)
  if packed and #packed <= format.MAX_ROW_BYTES then return { self.rules.state_version, packed } end
  if packed or err.code == "too_large" then refuse(LARGE) end
  error(err, 0)
end

local function exceeds(count, bytes) return count > format.MAX_ROWS or bytes > format.MAX_BYTES end

-- The collection that drops rows if a write to `c`, which has `keep`, takes the actor beyond a total. That is the largest
-- one with `keep`. There is none if those without take most of the room, or a few messages would be all that is kept.
---@param c phub.rows.collection
---@param count integer  of the actor's rows after the write
---@return phub.rows.collection?
local function donor_for(self, c, count)
  if not self.shares_room() then return c end
  local unit, limit = "bytes", format.MAX_BYTES
  if count > format.MAX_ROWS then unit, limit = "count", format.MAX_ROWS end
  local largest, fixed = c, self[unit]
  for _, name in ipairs(sorted_keys(self.rules.rows)) do
    local other = self.rules.rows[name].keep and self:collection(name)
    if other then fixed = fixed - other.tally[unit] end
    if other and other.tally[unit] > largest.tally[unit] then largest = other end
  end
  return fixed <= limit // 2 and largest or nil
end

-- True if the rows that are dropped after a write to a collection with `keep` make up for that write.
local function makes_room(self, c, old, size, count, bytes)
  if not self.shares_room() then
    return not exceeds(old and 0 or self.count - c.tally.count + 1, self.bytes - c.tally.bytes + size)
  end
  if donor_for(self, c, count) or c.tally.count > c.keep then return true end
  if old or c.tally.count < c.keep then return false end
  local lowest = index_of(self, c):lowest()
  return bytes - format.size(lowest, record_of(self, c, lowest)) <= math.max(self.bytes, format.MAX_BYTES)
end

-- An actor that is beyond the limits may still shrink.
local function check_room(self, c, key, old, new)
  local size, freed = format.size(key, new), format.size(key, old)
  if old and size <= freed then return end
  local count, bytes = old and 0 or self.count + 1, self.bytes - freed + size
  if not exceeds(count, bytes) or c.keep and makes_room(self, c, old, size, count, bytes) then return end
  if self.may_refuse() then refuse(FULL) end
end

local function drop_lowest(self, c)
  local key = index_of(self, c):lowest()
  write(self, c, key, record_of(self, c, key), nil)
end

local function trim(self, c)
  if not c.keep then return end
  while c.tally.count > c.keep do drop_lowest(self, c) end
  while exceeds(self.count, self.bytes) do
    local donor = donor_for(self, c, self.count)
    if not donor or donor.tally.count <= 1 then return end
    drop_lowest(self, donor)
  end
end

-- ---- Operations. Their arguments have been checked.

--- With `attaches`, later calls return the same table, and its changes are saved. Otherwise the result is a copy.
---@param c phub.rows.collection
---@param key phub.rows.key
---@param attaches boolean
---@return any
function Transaction:get(c, key, attaches)
  local attached = c.attached[key]
  if attached and attaches then return attached end
  if attached then return core.once_unpack(pack(self, c, attached)[2]) end
  local record = record_of(self, c, key)
  if not record then return nil end
  local value, packed = transactions.decode(self.rules, c.name, record)
  if attaches and type(value) == "table" then c.attached[key], c.originals[key] = value, packed end
  return value
end

--- Forgets the tables that `get` has returned, with their changes, so that another reader can use the transaction.
function Transaction:detach()
  for _, c in next, self.collections do c.attached, c.originals = {}, {} end
end

--- The tables that `get` has returned, by collection and key.
---@return table<string, table<phub.rows.key, table>>
function Transaction:attached()
  local collections = {}
  for name, c in next, self.collections do collections[name] = c.attached end
  return collections
end

---@param c phub.rows.collection
---@param key phub.rows.key
---@param value any  nil deletes the row
function Transaction:put(c, key, value)
  local old, new = record_of(self, c, key), value ~= nil and pack(self, c, value) or nil
  c.attached[key] = nil
  if c.listed then c.listed[key] = nil end
  if self.listed_at and type(value) == "table" then self.listed_at[value] = nil end
  local is_same = old == new or old and new and old[1] == new[1] and core.equals_packed(value, old[2])
  if is_same then return end
  if new then check_room(self, c, key, old, new) end
  write(self, c, key, old, new)
  if new then trim(self, c) end
end

---@param c phub.rows.collection
---@param range { from?: phub.rows.key, below?: phub.rows.key, first?: integer, last?: integer }
---@return any[] values
---@return phub.rows.key[] keys
function Transaction:list(c, range)
  local index = index_of(self, c)
  local keys = (range.last and index.last or index.first)(index, range.from, range.below, range.last or range.first)
  local version = self.rules.migrate_row and self.rules.state_version
  local values, has_gaps = self.store:values(c.prefix, keys, version, c.writes, c.attached)
  if not has_gaps then return values, keys end
  for i, key in ipairs(keys) do
    if values[i] == nil then values[i] = self:get(c, key, false) end
  end
  return values, keys
end

-- True if the copy of a row that `list` has returned was changed, and the change is saved nowhere.
local function has_lost_change(self, c, key, copy)
  local record = self.listed_at[copy] ~= nil and record_of(self, c, key)
  if not record or core.equals_packed(copy, record[2]) then return false end
  local _, migrated = transactions.decode(self.rules, c.name, record)
  return not core.equals_packed(copy, migrated)
end

--- Remembers the results of `list` for `find_lost_change`. It keeps one copy of each row, however often that is listed.
---@param c phub.rows.collection
---@param values any[]
---@param keys phub.rows.key[]
---@param place string?
function Transaction:watch(c, values, keys, place)
  self.listed_at = self.listed_at or setmetatable({}, { __mode = "k" })
  c.listed = c.listed or {}
  for i, key in ipairs(keys) do
    local earlier = c.listed[key]
    local keeps_earlier = earlier and has_lost_change(self, c, key, earlier)
    if type(values[i]) == "table" and not (keeps_earlier or c.attached[key]) then
      c.listed[key] = values[i]
      self.listed_at[values[i]] = place or false
    end
  end
end

---@param c phub.rows.collection
function Transaction:clear(c)
  if c.tally.count == 0 then return end
  for _, key in ipairs(index_of(self, c):first(nil, nil, c.tally.count)) do c.writes[key] = false end
  self.count, self.bytes, c.tally.count, c.tally.bytes = self.count - c.tally.count, self.bytes - c.tally.bytes, 0, 0
  c.attached, c.index, c.owns_index = {}, indexes.new {}, true
end

-- ---- The end of the method

--- Turns the changes of attached tables into writes. Raises if a row cannot be saved, or if the actor is full.
--- The result does not depend on the order of hash tables, which differs in a replay.
function Transaction:finish()
  local bytes, grown = self.bytes, {}
  for name, c in next, self.collections do
    for key, attached in next, c.attached do
      if not core.equals_packed(attached, c.originals[key]) then
        write(self, c, key, record_of(self, c, key), pack(self, c, attached))
        grown[name] = true
      end
    end
  end
  for name in pairs(grown) do trim(self, self.collections[name]) end
  if self.bytes > math.max(bytes, format.MAX_BYTES) and self.may_refuse() then refuse(FULL) end
end

--- After `finish`: the collection of a listed row that the method has changed in vain, and the line of that list.
---@return string?
---@return string|false|nil
function Transaction:find_lost_change()
  for name, c in next, self.collections do
    for key, copy in next, c.listed or {} do
      if has_lost_change(self, c, key, copy) then return name, self.listed_at[copy] end
    end
  end
end

---@return boolean
function Transaction:has_writes()
  for _, c in next, self.collections do
    if next(c.writes) ~= nil then return true end
  end
  return false
end

--- By collection, how many rows are written or deleted. nil if there is none.
---@return table<string, integer>?
function Transaction:count_writes()
  local counts = {}
  for name, c in next, self.collections do
    for _ in next, c.writes do counts[name] = (counts[name] or 0) + 1 end
  end
  return next(counts) and counts
end

-- The snapshot of a reader takes the saved rows that this transaction is about to replace as its own writes.
local function preserve(self, snapshot)
  for name, c in next, self.collections do
    local kept = snapshot:collection(name)
    for key in next, c.writes do
      if kept.writes[key] == nil then kept.writes[key] = record_of(snapshot, kept, key) or false end
    end
  end
end

--- What the commit has to save, after `finish`. nil if nothing has changed.
---@return phub.once.records?
function Transaction:records()
  if not self:has_writes() then return nil end
  local store, values, tallies = self.store, {}, {}
  for name, tally in next, store.tallies do tallies[name] = tally end
  for name, c in next, self.collections do
    if next(c.writes) ~= nil then tallies[name] = c.tally end
    for key, record in next, c.writes do values[format.name(c.prefix, key)] = record end
  end
  values[format.SUMMARY] = { revision = core.once_random(), collections = tallies }
  local function on_save()
    for snapshot in next, store.snapshots do preserve(self, snapshot) end
    store.tallies = tallies
    for name, c in next, self.collections do
      if next(c.writes) ~= nil then store.indexes[name] = c.index end
    end
  end
  return { values = values, on_save = on_save }
end

--- The first row, in words, that this transaction writes differently from the other one. nil if there is none.
---@param other phub.rows.transaction?
---@return string?
function Transaction:difference(other)
  for name, c in next, self.collections do
    local others = other and other.collections[name] and other.collections[name].writes or {}
    for key, record in next, c.writes do
      local its = others[key]
      local is_same = record == its or record and its and core.equals_packed(core.once_unpack(record[2]), its[2])
      if not is_same then return ("the row %s of %s"):format(core.text(key), name) end
    end
  end
end

return transactions
