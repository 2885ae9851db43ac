-- When each hub was last backed up. The time is kept beside the hub's data, so that it outlives restarts.
local connection = require "phub.find.connection"
local core = require "phub.core"

local last = {}

local FILE = "/last-backup"
local READ_MS, WRITE_MS, RETRY_MS = 1000, 5000, 10000

local HAS_TABLE = "select 1 where to_regclass('phub.backup') is not null"
local CREATE = "create table if not exists phub.backup (hub bigint primary key, time bigint not null)"
local SELECT = "select time from phub.backup where hub = $1"
local UPSERT = "insert into phub.backup values ($1, $2) on conflict (hub) do update set time = excluded.time"

-- Both by the place of a hub's data: its directory, or its number in the database.
local times = {} ---@type table<string|integer, integer>
local retry_at = {} ---@type table<string|integer, number>

-- ---- directories ---------------------------------------------------------------------------------

---@param directory string
---@return integer
local function read_file(directory)
  local file = io.open(directory .. FILE)
  if not file then return 0 end
  local time = file:read "n"
  file:close()
  return math.tointeger(time or 0) or 0
end

-- A file that a crash leaves empty only raises the alert, so it is not synced.
---@param directory string
---@param time integer
---@return true?, phub.error?
local function write_file(directory, time)
  local file, problem = io.open(directory .. FILE, "w")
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
local function read_row(hub, number)
  local database <close> = connection.new(hub)
  local rows = database:run({ { HAS_TABLE } }, READ_MS)
  if rows and rows[1] then rows = database:run({ { SELECT, tostring(number) } }, READ_MS) end
  if not rows then return nil end
  return rows[1] and (">i8"):unpack(rows[1][1]) or 0
end

---@param hub string
---@param number integer
---@param time integer
---@return true?, phub.error?
local function write_row(hub, number, time)
  local database <close> = connection.new(hub)
  local rows, err = database:run({ { HAS_TABLE } }, WRITE_MS)
  if rows and not rows[1] then rows, err = database:run({ { CREATE } }, WRITE_MS) end
  if rows then rows, err = database:run({ { UPSERT, tostring(number), tostring(time) } }, WRITE_MS) end
  return rows and true, err
end

-- ---- either --------------------------------------------------------------------------------------

---@param hub string
---@return (string|integer)?
local function place_of(hub) return core.storage_directory(hub) or core.find_database(hub) end

--- The first call for a hub may wait for its database.
---@param hub string
---@return integer?  seconds since 1970, or 0 for never. Nil: the hub has no storage, or its database does not answer
function last.time(hub)
  local place = place_of(hub)
  if not place then return nil end
  if times[place] or core.now() < (retry_at[place] or 0) then return times[place] end
  retry_at[place] = core.now() + RETRY_MS
  local stored
  if type(place) == "string" then stored = read_file(place) else stored = read_row(hub, place) end
  times[place] = times[place] or stored -- A backup may have ended meanwhile.
  return times[place]
end

---@param hub string
---@param time integer  seconds since 1970
---@param writes_database boolean  one node does that for all
---@return true?, phub.error?
function last.record(hub, time, writes_database)
  local place = place_of(hub)
  if not place then return true end
  times[place] = time
  if type(place) ~= "string" then
    if not writes_database then return true end
    return write_row(hub, place, time)
  end
  if core.storage_error(hub) then return true end -- A failing disk could block this thread.
  return write_file(place, time)
end

return last
