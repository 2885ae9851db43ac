-- The rows of a hub's children in PostgreSQL. A sleeper is nothing but such a row, so the registry does not know it.
local core = require "phub.core"

local rows = {}

local KIND, X, Z, A, B = 2, 3, 5, 6, 7 -- the fields of a row in core/hub/host/database.h
local CHILD, STATE, KEYED = 1, 2, 3
local STOPPED = -1 -- a value of the column `due`
local PAGE, FIND_MS = 1000, 2000

---@param hub phub.hub_or_id
---@return boolean
function rows.exist(hub) return (core.hub_database(hub)) end

---@param future? phub.future.object
---@param err? phub.error
---@param ms number
---@return any[][]?, phub.error?
local function await(future, err, ms)
  if not future then return nil, err end
  return future:await(ms)
end

---@param hub phub.hub_or_id
---@param what "find"|"load"|"list"|"token"|"sessions"
---@param id string
---@param ms number
---@param extent? "bare"|"timers"|"all"  the records of a load; by default the timers
---@param count? integer  of a list that has specs and metadata
---@return any[][]?, phub.error?
local function read(hub, what, id, ms, extent, count)
  local future, err = core.database_read(hub, what, id, extent, count)
  return await(future, err, ms)
end

--- As `read`, with an error that names the database if the time is over.
---@return any[][]?, phub.error?
local function read_in_time(...)
  local found, err = read(...)
  if err and err.code == "timeout" then err = core.error("storage_failed", "the database does not answer") end
  return found, err
end

---@class phub.rows.child
---@field spec table  without its id
---@field metadata phub.metadata
---@field sleeps boolean
---@field is_stopped boolean  its holder has yet to delete the row
---@field wakes? integer  when a timer wakes the sleeper, as os.time
---@field id string

---@param id string
---@param row any[]  of the kind CHILD
---@return phub.rows.child
local function child_of(id, row)
  local sleeps = row[Z] == 0 and row[X] > 0
  return {
    id = id,
    spec = core.from_bytes(row[A]) or {},
    metadata = row[B] ~= "" and core.from_bytes(row[B]) or {},
    sleeps = sleeps,
    is_stopped = row[X] == STOPPED,
    wakes = sleeps and row[X] ~= math.maxinteger and row[X] // 1000 or nil,
  }
end

--- What the child's row says. nil without an error: there is no such row. Wakes nobody.
---@param hub phub.hub_or_id
---@param id string
---@param ms? number
---@return phub.rows.child?, phub.error?
function rows.find(hub, id, ms)
  if not rows.exist(hub) then return nil end
  local found, err = read_in_time(hub, "find", id, ms or FIND_MS)
  local row = found and found[1]
  if not row then return nil, err end
  return child_of(id, row)
end

--- Up to `count` children whose ids follow `after`, in order. Only an empty list is the end. Wakes nobody.
---@param hub phub.hub_or_id
---@param after string
---@param count integer
---@param ms number
---@return phub.rows.child[]?, phub.error?
function rows.children(hub, after, count, ms)
  local found, err = read_in_time(hub, "list", after, ms, nil, count)
  if not found then return nil, err end
  local children = {}
  for i = 1, #found, 2 do table.insert(children, child_of(found[i][A], found[i + 1])) end
  return children
end

--- True if a hub on that node has a session, and so may hold rows.
---@param hub phub.hub_or_id
---@param node string
---@param ms number
---@return boolean?, phub.error?
function rows.has_session(hub, node, ms)
  local found, err = read_in_time(hub, "sessions", "", ms)
  if not found then return nil, err end
  for _, row in ipairs(found) do
    if row[A] == node then return true end
  end
  return false
end

--- Identifies the start that has created the child's row. nil without an error: there is no such row.
---@param hub phub.hub_or_id
---@param id string
---@param ms number
---@return integer?, phub.error?
function rows.token(hub, id, ms)
  local found, err = read(hub, "token", id, ms)
  return found and found[1] and found[1][X], err
end

--- A page of the ids that follow `after`, and the `after` of the next page if there may be one.
---@param hub phub.hub_or_id
---@param after string
---@param ms number
---@return { ids: string[], next: string? }?, phub.error?
function rows.ids(hub, after, ms)
  local found, err = read(hub, "list", after, ms)
  if not found then return nil, err end
  local ids = {}
  for i, row in ipairs(found) do ids[i] = row[A] end
  return { ids = ids, next = ids[PAGE] }
end

---@param found any[][]
---@return string?, phub.error?
local function join(found)
  local exists, state, records = false, nil, {}
  for _, row in ipairs(found) do
    exists = exists or row[KIND] == CHILD
    if row[KIND] == STATE then state = row[A] end
    if row[KIND] == KEYED then records[#records + 1] = row[A] .. row[B] end
  end
  if not exists then return nil, core.error("no_child", "no such child") end
  if not state then return nil, core.error("not_found", "the child has no saved state") end
  return records[1] and state .. string.pack(">BI4", 0xdf, #records) .. table.concat(records) or state
end

--- A child's state with all of its records, which may be read in several snapshots. Wakes nobody.
---@param hub phub.hub_or_id
---@param id string
---@param ms number
---@return string?, phub.error?
function rows.state_with_records(hub, id, ms)
  local found, err = read(hub, "load", id, ms, "all")
  if not found then return nil, err end
  return join(found)
end

--- The last committed states of these children, read together. Wakes nobody.
---@param hub phub.hub_or_id
---@param ids string[]
---@param ms number
---@param extent? phub.states.extent
---@return phub.states.entry[]
---@return table<integer, string> specs  packed, at the same places
function rows.states(hub, ids, ms, extent)
  local deadline, futures, errors, entries, specs = core.now() + ms, {}, {}, {}, {}
  for i, id in ipairs(ids) do futures[i], errors[i] = core.database_read(hub, "load", id, extent) end
  for i, id in ipairs(ids) do
    local found, err = await(futures[i], errors[i], math.max(deadline - core.now(), 0))
    local packed
    if found then packed, err = join(found) end
    entries[i] = { id = id, packed = packed, err = err }
    for _, row in ipairs(found or {}) do
      if row[KIND] == CHILD then specs[i] = row[A] end
    end
  end
  return entries, specs
end

--- A sleeper's state with all of its records, without waking it. nil if the child is awake or cannot be read.
--- Many records take several snapshots, so the state and the revision of its rows must be the same before and after.
---@param hub phub.hub_or_id
---@param id string
---@param deadline number
---@return string?
function rows.whole_sleeper(hub, id, deadline)
  local function load(extent)
    local found = read(hub, "load", id, math.max(deadline - core.now(), 0), extent)
    local has_no_owner = found and found[1] and found[1][Z] == 0
    if found and has_no_owner then return (join(found)) end
  end
  local before = rows.exist(hub) and load "timers"
  local whole = before and load "all"
  if whole and load "timers" == before then return whole end
end

return rows
