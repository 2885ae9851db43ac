-- A restore into PostgreSQL. No node starts a hub that is marked, and the transaction that fills it removes the mark.
local core = require "phub.core"
local restored = require "phub.hub.restored"

local database = {}

---@class phub.restore.database: phub.restore.target
---@field url string
---@field hub? string  once it is marked
---@field has_new_mark? boolean  as opposed to that of an earlier restore
local Database = { ADVICE = "no node starts this hub from the database until you restore again, or delete the hub" }
Database.__index = Database

function Database.__close() end

function Database.give_to_owner() end

---@param hub string
---@return phub.error?
function Database:mark(hub)
  local is_new, err = core.backup_mark(self.url, hub, true)
  if err then return err end
  self.hub = hub
  self.has_new_mark = is_new
  return nil
end

--- The mark of an earlier restore stays.
function Database:cancel()
  if self.has_new_mark then core.backup_mark(self.url, self.hub, false) end
end

---@param source phub.backup.sorted
---@return true?, phub.error?
function Database:fill(source)
  local refusal = not self.hub and self:mark(source.hub)
  if refusal then return nil, refusal end
  local batches = source:batches "writing to the database"
  local ok, err = core.backup_import(batches, source.hub, self.url, source.bodies, restored.statement(source.hub))
  if ok then return true end
  return nil, err
end

--- Marks the hub. `cancel` undoes that.
---@param url string
---@param hub? string  nil: it is marked when the backup has been read
---@return phub.restore.database?, phub.error?
function database.open(url, hub)
  local self = setmetatable({ url = url }, Database)
  local err = hub and self:mark(hub)
  if err then return nil, err end
  return self
end

return database
