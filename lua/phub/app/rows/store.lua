-- The saved rows of one instance of an actor. The register holds the rows themselves. This module adds their order,
-- which it builds when a collection is first scanned, and then keeps up to date.
local core = require "phub.app.core"
local format = require "phub.app.rows.format"
local indexes = require "phub.app.rows.index"

local stores = {}

---@class phub.rows.store
---@field pid phub.pid  of the actor's process
---@field tallies table<string, phub.rows.tally>  by collection. A save replaces the table and never changes it
---@field indexes table<string, phub.rows.index>  by collection, of those that have been scanned
---@field snapshots table<phub.rows.transaction, true>  of the readers that are running
local Store = {}
Store.__index = Store

-- A register that is lost must never read as "no such row", even to a method that catches the error.
local function check_readable(pid, result)
  if result ~= false then return result end
  core.once_crash(pid)
  error(core.error("exit", "the instance has lost its saved rows, and restarts"), 0)
end

---@param pid phub.pid
---@return phub.rows.store
function stores.new(pid)
  local summary = check_readable(pid, core.once_saved_record(pid, format.SUMMARY))
  return setmetatable({ pid = pid, tallies = summary and summary.collections or {}, indexes = {},
    snapshots = setmetatable({}, { __mode = "k" }) }, Store)
end

--- The rows of an actor that has none.
stores.EMPTY = {
  tallies = {},
  indexes = {},
  record = function() end,
  values = function() return {}, true end,
  index = function() return indexes.new {} end,
}

--- Has a reader's transaction keep the rows as they are now through later saves, until the result is closed.
---@param transaction phub.rows.transaction
---@return table
function Store:keep_for(transaction)
  self.snapshots[transaction] = true
  return setmetatable({}, { __close = function() self.snapshots[transaction] = nil end })
end

---@param name string
---@return phub.rows.record?
function Store:record(name) return check_readable(self.pid, core.once_saved_record(self.pid, name)) end

--- Unpacks many rows in one call. It leaves a gap for each row that the caller has to read with `record`: those with a
--- key in `written` or `attached`, those of another version, and those that cannot be read.
---@param prefix string
---@param keys phub.rows.key[]
---@param version? integer  nil: any
---@param written table<phub.rows.key, any>
---@param attached table<phub.rows.key, any>
---@return table<integer, any> values  at the places of their keys
---@return boolean has_gaps
function Store:values(prefix, keys, version, written, attached)
  return core.once_row_values(self.pid, prefix, keys, version, written, attached)
end

--- The keys of a collection's saved rows. The caller must not change the result.
---@param collection string
---@return phub.rows.index
function Store:index(collection)
  if self.indexes[collection] then return self.indexes[collection] end
  local keys = check_readable(self.pid, core.once_row_keys(self.pid, format.prefix(collection)))
  local count = self.tallies[collection] and self.tallies[collection].count or 0
  if #keys ~= count then
    error(("the saved rows are damaged: the collection %s has %d of %d rows"):format(collection, #keys, count), 0)
  end
  self.indexes[collection] = indexes.new(keys)
  return self.indexes[collection]
end

return stores
