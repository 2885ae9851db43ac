-- The node's side of `phub index`: builds the indexes that the actor types declare, without blocking saves.
local actor_names = require "phub.internal.actor_names"
local connection = require "phub.hub.connection"
local core = require "phub.core"
local in_use = require "phub.app.in_use"
local sql = require "phub.app.find.sql"

local indexes = {}

local HUB = actor_names.HUB
---@class phub.find.index
---@field name string
---@field status "present"|"built"|"undeclared"|"dropped"
---@field type? string
---@field fields? string[]

local EXISTING = [[
select relname::text, indisvalid::text from pg_index join pg_class on pg_class.oid = indexrelid
where indrelid = 'phub.fields'::regclass and relname ~ ('^' || $1 || '[0-9a-f]{16}$') order by 1]]
local UNDER_WAY = [[
select pid from pg_stat_progress_create_index where datname = current_database() and relid = 'phub.fields'::regclass]]
-- A concurrent build runs outside a transaction, so it needs settings of the session. Behind a pooler, which announces
-- a process id of its own, those would reach other clients.
local LIFT_TIMEOUTS = core.LIFT_TIMEOUTS .. " and pg_backend_pid() = $2::int"

--- FNV-1a. PostgreSQL cuts names at 63 bytes, so an index is named by a hash of its definition.
---@param text string
---@return string
local function hash(text)
  local sum = 0xcbf29ce484222325
  for i = 1, #text do sum = (sum ~ text:byte(i)) * 0x100000001b3 end
  return ("%016x"):format(sum)
end

--- Raises the errors of the database.
---@param drops boolean
---@return phub.find.index[]
local function build(drops)
  local database <close>, hub, place = connection.new(HUB), core.find_database(HUB)
  local function run(...) return assert(database:run({ { ... } }, math.huge)) end
  local function drop(name) run("drop index concurrently if exists phub." .. name) end
  run("select phub.verify($1::bigint, $2::bigint)", tostring(hub), tostring(place))
  run(LIFT_TIMEOUTS, "false", tostring(database.handle:backend()))
  if run(UNDER_WAY)[1] then error(core.error("busy", "an index is being built already: try again later")) end
  local prefix, is_valid, is_declared, report = ("find_%x_"):format(hub), {}, {}, {}
  local existing = run(EXISTING, prefix)
  for _, row in ipairs(existing) do is_valid[row[1]] = row[2] == "true" end
  for _, def in ipairs(in_use.list_actor_types()) do
    for _, names in ipairs(def.index or {}) do
      local definition = sql.index(hub, def.name, names)
      local name = prefix .. hash(definition)
      local status = is_valid[name] and "present" or "built"
      if is_valid[name] == false then drop(name) end
      if not is_valid[name] then run(("create index concurrently %s %s"):format(name, definition)) end
      is_valid[name], is_declared[name] = true, true
      report[#report + 1] = { name = name, type = def.name, fields = names, status = status }
    end
  end
  for _, row in ipairs(existing) do
    if not is_declared[row[1]] then
      if drops then drop(row[1]) end
      report[#report + 1] = { name = row[1], status = drops and "dropped" or "undeclared" }
    end
  end
  return report
end

---@param drops boolean  also drop the indexes that are no longer declared
---@return phub.find.index[]|false|nil  false: the hub has no database
---@return phub.error?
function indexes.build(drops)
  if not core.is_alive(HUB) then return nil, core.error("not_alive", core.node_self() .. " runs no actors") end
  if not core.find_database(HUB) then return false end
  local ok, result = pcall(build, drops)
  if ok then return result end
  if type(result) ~= "table" then error(result, 0) end
  return nil, result
end

return indexes
