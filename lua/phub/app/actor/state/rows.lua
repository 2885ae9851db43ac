-- actor.rows: checks the arguments of a collection's methods, and passes them to the running method's transaction.
local context = require "phub.app.actor.base.context"
local core = require "phub.core"
local format = require "phub.app.rows.format"
local mistakes = require "phub.app.actor.base.mistakes"
local once = require "phub.app.once"
local program = require "phub.internal.program"
local schema = require "phub.internal.schema"
local stores = require "phub.app.rows.store"
local transactions = require "phub.app.rows.transaction"

local rows = {}

local MAX_LIST = 1000
local CUT_LIST = 100 -- rows, without the rule whole_lists

--- An ordered map inside the actor whose method is running.
---@class phub.actor.collection
local Collection = {}

local function name_of(self) return (debug.getuservalue(self, 1)) end

local function refuse_table_use(self, advice)
  mistakes.raise("the collection %s is no table: %s", name_of(self), advice)
end

-- Table syntax would lose a write, or see no rows.
local Guarded = { __name = "phub.actor.collection" }

function Guarded:__index(key) return Collection[key] or refuse_table_use(self, "read it with :get(key) or :list()") end

function Guarded:__newindex() refuse_table_use(self, "write it with :put(key, value) or :append(value)") end

function Guarded:__len() refuse_table_use(self, "use :count(), :append(value) or :list()") end

function Guarded:__pairs() refuse_table_use(self, "loop over the results of :list()") end

---@class phub.actor.range
---@field from? phub.rows.key  the lowest key
---@field below? phub.rows.key  all keys are lower than this one
---@field first? integer  how many rows from the beginning of the range; by default all, else at most 1,000
---@field last? integer  how many from its end instead

local function check_declared(def, name)
  if def.rows and def.rows[name] then return end
  mistakes.raise("actor type %s has no collection %s: declare it, as in rows = { %s = {} }", def.name,
    schema.show(name),
    format.is_collection(name) and name or "messages")
end

local function shares_room() return once.has_rule "shared_room" end

-- A replay skips a step, so a step may only read.
---@return phub.rows.transaction, phub.rows.collection
local function open(self, operation, writes)
  if getmetatable(self) ~= Guarded then
    mistakes.raise('call %s with a colon, as in actor.rows "messages":%s(...)', operation, operation)
  end
  local instance = context.expect("rows(...):" .. operation, not writes)
  check_declared(instance.def, name_of(self))
  local transaction = instance.transaction
  if not transaction then
    instance.store = instance.store or stores.new(core.self())
    transaction = transactions.new(instance.store, instance.def --[[@as phub.rows.rules]], once.may_refuse, shares_room)
    instance.transaction = transaction
  end
  return transaction, transaction:collection(name_of(self))
end

---@return phub.rows.key
local function check_key(operation, value)
  local key = format.key(value)
  if not key then
    mistakes.raise("%s: a key is an integer or a string of up to %d bytes, got %s", operation, format.MAX_KEY_BYTES,
      type(value) == "string" and ("one of %d bytes"):format(#value) or schema.describe(value))
  end
  return key --[[@as phub.rows.key]]
end

--- The row's value, or nil. Changes to a table that `get` has returned are saved with the method.
---@param key phub.rows.key
---@return any
function Collection:get(key)
  local transaction, collection = open(self, "get")
  return transaction:get(collection, check_key("get", key), (context.current() or context.reader()) ~= nil)
end

--- Saves a copy of the value. nil deletes the row.
---@param key phub.rows.key
---@param value any
function Collection:put(key, value)
  local transaction, collection = open(self, "put", true)
  key = check_key("put", key)
  if collection.keep and value ~= nil and type(key) == "string" then
    mistakes.raise("put: the collection %s has the option keep, so its keys must be integers", name_of(self))
  end
  transaction:put(collection, key, value)
end

---@param key phub.rows.key
function Collection:delete(key)
  local transaction, collection = open(self, "delete", true)
  transaction:put(collection, check_key("delete", key), nil)
end

--- Puts the value under a new integer, above every one that the collection has had.
---@param value any
---@return integer key
function Collection:append(value)
  local transaction, collection = open(self, "append", true)
  local last = collection.tally.last
  if value == nil then mistakes.raise "append: a value expected, got nil" end
  if last == math.maxinteger then mistakes.raise("append: %s has had the highest integer as a key", name_of(self)) end
  transaction:put(collection, last + 1, value)
  return last + 1
end

local function is_key(value) return not format.key(value) and "an integer or a string of up to 255 bytes" or nil end

local function is_length(value)
  local length = type(value) == "number" and math.tointeger(value)
  return not (length and length >= 0 and length <= MAX_LIST) and "an integer from 0 to " .. MAX_LIST or nil
end

local RANGE = { from = is_key, below = is_key, first = is_length, last = is_length }

--- Copies of the rows of a range, or of its first or last ones, in ascending order of their keys.
---@param range? phub.actor.range
---@return any[] values
---@return phub.rows.key[] keys
function Collection:list(range)
  local transaction, collection = open(self, "list")
  range = range == nil and {} or range --[[@as table]]
  mistakes.check_options("list", range, RANGE)
  if range.first and range.last then mistakes.raise "list: give either first or last" end
  local count = collection.tally.count
  local is_cut = count > CUT_LIST and not (range.first or range.last or once.has_rule "whole_lists")
  local values, keys = transaction:list(collection, { from = format.key(range.from), below = format.key(range.below),
    first = range.first or is_cut and CUT_LIST or count, last = range.last })
  if context.current() then transaction:watch(collection, values, keys, program.place()) end
  return values, keys
end

---@return integer
function Collection:count() return select(2, open(self, "count")).tally.count end

--- Deletes all rows. `append` goes on above the keys that the collection has had.
function Collection:clear()
  local transaction, collection = open(self, "clear", true)
  transaction:clear(collection)
end

---@param name string
---@return phub.actor.collection
function rows.collection(name)
  check_declared(context.expect("rows", true).def, name)
  return core.opaque(Guarded, name)
end

local COLLECTION = { keep = schema.integer(1, format.MAX_ROWS) }

--- Raises unless the option `rows` of a type is valid.
---@param what string  the type
---@param collections table
function rows.check_option(what, collections)
  for name, options in next, collections do
    if not format.is_collection(name) then
      mistakes.raise("%s: rows maps names to options, as in rows = { messages = {} }, and a name is an " ..
        "identifier of up to %d bytes: got %s", what, format.MAX_NAME, schema.show(name))
    end
    mistakes.check_options(("%s: rows.%s"):format(what, name), options, COLLECTION)
  end
end

return rows
