-- Stores the lines by which added_fields.lua knows the fields of earlier deploys: in a file of the node's storage
-- directory, or in a table of the hub's database. Lines are only ever added.
local connection = require "phub.hub.connection"
local core = require "phub.core"
local registry = require "phub.app.actor.base.registry"
local sorted_keys = require "phub.internal.sorted_keys"

local field_record = {}

---@alias phub.actor.field_lines table<string, true>

---@class phub.actor.field_record
---@field is_local? true  each node has its own
---@field read fun(): phub.actor.field_lines?, any
---@field write fun(lines: phub.actor.field_lines): any, any  all of them, the stored ones too

local QUERY_MS = 5000
local HAS_TABLE = "select 1 where to_regclass('phub.state_field') is not null"
-- Nodes that start together would fail to create the same table. The number is that of the schema's set-up.
local LOCK = "select pg_advisory_xact_lock(1885893986)"
-- Whoever may use the sessions needs the same rights here.
local CREATE = [[
do $$ declare r record; begin
  create table if not exists phub.state_field (hub bigint, line text, primary key (hub, line));
  for r in select a.privilege_type, a.grantee from pg_class c,
    aclexplode(coalesce(c.relacl, acldefault('r', c.relowner))) a where c.oid = 'phub.session'::regclass
  loop
    execute format('grant %s on phub.state_field to %s', r.privilege_type,
      case when r.grantee = 0 then 'public' else r.grantee::regrole::text end);
  end loop;
end $$]]
local SELECT = "select line from phub.state_field where hub = $1"
local INSERT = "insert into phub.state_field select $1, unnest(string_to_array($2, chr(10))) on conflict do nothing"

---@param directory string
---@return phub.actor.field_record
function field_record.in_directory(directory)
  local path = directory .. "/state-fields"
  local function read()
    local lines = {}
    local file <close> = io.open(path)
    for line in (file and file:read "a" or ""):gmatch "[^\n]+" do lines[line] = true end
    return lines
  end
  local function write(lines) return core.replace_file(path, table.concat(sorted_keys(lines), "\n") .. "\n") end
  return { is_local = true, read = read, write = write }
end

--- For the running hub. Its functions wait for the database.
---@param hub integer  its number there
---@return phub.actor.field_record
function field_record.in_database(hub)
  local has_table = false
  local function read()
    local database <close> = connection.new(registry.HUB)
    local rows, err = database:run({ { HAS_TABLE } }, QUERY_MS)
    has_table = rows ~= nil and rows[1] ~= nil
    if has_table then rows, err = database:run({ { SELECT, tostring(hub) } }, QUERY_MS) end
    local lines = {}
    for _, row in ipairs(rows or {}) do lines[row[1]] = true end
    return rows and lines, err
  end
  local function write(lines)
    local database <close> = connection.new(registry.HUB)
    if not has_table then
      local created, err = database:run({ { LOCK }, { CREATE } }, QUERY_MS)
      if not created then return nil, err end
      has_table = true
    end
    return database:run({ { INSERT, tostring(hub), table.concat(sorted_keys(lines), "\n") } }, QUERY_MS)
  end
  return { read = read, write = write }
end

return field_record
