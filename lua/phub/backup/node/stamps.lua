-- When each hub was last backed up, and when its next point is due. These times are kept beside the hub's data, so that
-- they outlive restarts.
local connection = require "phub.hub.connection"
local core = require "phub.core"

local READ_MS, WRITE_MS, RETRY_MS = 1000, 5000, 10000

local HAS_TABLE = "select 1 where to_regclass('phub.%s') is not null"
local CREATE = "create table if not exists phub.%s (hub bigint primary key, time bigint not null)"
local SELECT = "select time from phub.%s where hub = $1"
local UPSERT = "insert into phub.%s values ($1, $2) on conflict (hub) do update set time = excluded.time"

---@class phub.backup.stamp
---@field file string
---@field table string
---@field times table<string|integer, integer>  by the place of a hub's data: its directory, or its number in the database
---@field retry_at table<string|integer, number>  likewise
local Stamp = {}
Stamp.__index = Stamp

-- ---- directories ---------------------------------------------------------------------------------

---@param directory string
---@return integer
function Stamp:read_file(directory)
  local file = io.open(directory .. self.file)
  if not file then return 0 end
  local time = file:read "n"
  file:close()
  return math.tointeger(time or 0) or 0
end

-- A file that a crash leaves empty affects only an alert, so it is not synced.
---@param directory string
---@param time integer
---@return true?, phub.error?
function Stamp:write_file(directory, time)
  local file, problem = io.open(directory .. self.file, "w")
  if not file then return nil, core.error("storage_failed", problem) end
  file:write(time, "\n")
  local is_written, failure = file:close()
  if not is_written then return nil, core.error("storage_failed", tostring(failure)) end
  return true
end

-- ---- PostgreSQL ----------------------------------------------------------------------------------

---@param hub string
---@param number integer
---@return integer?
function Stamp:read_row(hub, number)
  local database <close> = connection.new(hub)
  local rows = database:run({ { HAS_TABLE:format(self.table) } }, READ_MS)
  if rows and rows[1] then rows = database:run({ { SELECT:format(self.table), tostring(number) } }, READ_MS) end
  if not rows then return nil end
  return rows[1] and (">i8"):unpack(rows[1][1]) or 0
end

---@param hub string
---@param number integer
---@param time integer
---@return true?, phub.error?
function Stamp:write_row(hub, number, time)
  local database <close> = connection.new(hub)
  local rows, err = database:run({ { HAS_TABLE:format(self.table) } }, WRITE_MS)
  if rows and not rows[1] then rows, err = database:run({ { CREATE:format(self.table) } }, WRITE_MS) end
  local upsert = { UPSERT:format(self.table), tostring(number), tostring(time) }
  if rows then rows, err = database:run({ upsert }, WRITE_MS) end
  return rows and true, err
end

-- ---- either --------------------------------------------------------------------------------------

---@param hub string
---@return (string|integer)?
local function place_of(hub) return core.storage_directory(hub) or core.find_database(hub) end

--- The first call for a hub may wait for its database.
---@param hub string
---@return integer?  seconds since 1970, or 0 for never. Nil: the hub has no storage, or its database does not answer
function Stamp:read(hub)
  local place = place_of(hub)
  if not place then return nil end
  if self.times[place] or core.now() < (self.retry_at[place] or 0) then return self.times[place] end
  self.retry_at[place] = core.now() + RETRY_MS
  local stored
  if type(place) == "string" then stored = self:read_file(place) else stored = self:read_row(hub, place) end
  self.times[place] = self.times[place] or stored -- A backup may have ended meanwhile.
  return self.times[place]
end

---@param hub string
---@param time integer  seconds since 1970
---@param writes_database boolean  one node does that for all
---@return true?, phub.error?
function Stamp:write(hub, time, writes_database)
  local place = place_of(hub)
  if not place then return true end
  self.times[place] = time
  if type(place) ~= "string" then
    if not writes_database then return true end
    return self:write_row(hub, place, time)
  end
  if core.storage_error(hub) then return true end -- A failing disk could block this thread.
  return self:write_file(place, time)
end

return {
  last_backup = setmetatable({ file = "/last-backup", table = "backup", times = {}, retry_at = {} }, Stamp),
  next_point = setmetatable({ file = "/next-point", table = "next_point", times = {}, retry_at = {} }, Stamp),
}
