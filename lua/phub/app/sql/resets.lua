-- Leaves a session as a transaction has found it.
--
-- A direct connection gets DISCARD ALL. A pooler's session may have settings of its own, so these are read at BEGIN, and
-- restored in the batch of COMMIT, before the pooler passes the session on. That happens in a further transaction: if it
-- fails, the connection is dropped inside it, and the pooler closes the session. A session that has run an opaque
-- statement is not restored, but closed in that way.
local statements = require "phub.app.sql.statements"

local resets = {}

---@class phub.sql.found  the session at BEGIN
---@field user string
---@field role string
---@field synchronous_commit string
---@field settings? string  behind a pooler: JSON with those that were set in the session, and the known custom ones
---@field custom table<string, true>  the names of the latter
---@field unset table<string, true>  custom settings that had no value when a statement named them

local BEGIN, COMMIT = { text = "begin isolation level read committed" }, { text = "commit" }
local DISCARD_ALL = { { text = "discard all" } }
local UNLOCK, FORGET_SEQUENCES = { text = "select pg_advisory_unlock_all()" }, { text = "discard sequences" }
local DROP_TEMPORARY, UNLISTEN = { text = "discard temp" }, { text = "unlisten *" }
local AFTER_ROLLBACK = { BEGIN, UNLOCK, FORGET_SEQUENCES, COMMIT }

local SURVEY = "select session_user, current_setting('role'), current_setting('synchronous_commit')"
local SURVEY_SHARED = SURVEY .. [[, coalesce(jsonb_object_agg(name, current_setting(name, true)), '{}')
  from (select name from pg_settings where source = 'session' and name !~ '^transaction_'
    union select unnest($1::text[])) names]]
local RESTORE_ROLE = [[select case when session_user <> $1 then set_config('session_authorization', $1, $3) end,
  case when current_setting('role') <> $2 then set_config('role', $2, $3) end]]
local RESTORE_SETTINGS = [[select count(set_config(key, value, false)) from (
  select key, value from jsonb_each_text($1) where current_setting(key, true) is distinct from value
  union select name, null from pg_settings where source = 'session' and name !~ '^transaction_' and not $1 ? name
  union select name, null from unnest($2::text[]) name where current_setting(name, true) <> '') changed]]
local HAVE_VALUES = "select name from unnest($1::text[]) name where current_setting(name, true) <> ''"

local BIND_LOCKS = { text = [[select case (objsubid, mode = 'ShareLock')::text
    when '(1,f)' then pg_advisory_xact_lock(classid::int8 << 32 | objid::int8)
    when '(1,t)' then pg_advisory_xact_lock_shared(classid::int8 << 32 | objid::int8)
    when '(2,f)' then pg_advisory_xact_lock(classid::int4, objid::int4)
    else pg_advisory_xact_lock_shared(classid::int4, objid::int4) end
  from pg_locks where locktype = 'advisory' and pid = pg_backend_pid()]] }

--- Turns the session's advisory locks into those of the transaction. After a COMMIT that fails, as a serializable one
--- may, the pooler takes the session at once.
resets.BIND_LOCKS = { BIND_LOCKS, UNLOCK }

--- Drops the statements that the transaction has prepared, which would outlast such a COMMIT too.
resets.DEALLOCATE = { { text = [[do $$ declare prepared text; begin
  for prepared in select name from pg_prepared_statements where from_sql and prepare_time >= now() loop
    execute format('deallocate %I', prepared);
  end loop; end $$]] } }

--- In place of a reset: keeps the session from the pooler until the connection is dropped.
resets.WITHHOLD = { BEGIN }

local function array_of(set)
  local names = {}
  for name in pairs(set) do table.insert(names, name) end
  return "{" .. table.concat(names, ",") .. "}"
end

--- The statement whose row `resets.found` takes.
---@param custom? table<string, true>  behind a pooler: the known custom settings
---@return phub.sql.statement
function resets.survey(custom)
  if not custom then return { text = SURVEY } end
  return { text = SURVEY_SHARED, values = { array_of(custom) } }
end

---@param row string[]
---@param custom? table<string, true>  as for the survey
---@return phub.sql.found
function resets.found(row, custom)
  return { user = row[1], role = row[2], synchronous_commit = row[3], settings = row[4], custom = custom or {},
    unset = {} }
end

--- Notes the custom settings that a statement may name, and that the survey has not covered.
---@param found phub.sql.found
---@param statement phub.sql.statement
---@return phub.sql.statement?  selects those that have a value, and so need a survey
function resets.note_names(found, statement)
  local names = {}
  for name in pairs(statements.dotted_names(statement)) do
    if not (found.custom[name] or found.unset[name]) then
      found.unset[name] = true
      names[name] = true
    end
  end
  return next(names) and { text = HAVE_VALUES, values = { array_of(names) } }
end

---@param found phub.sql.found
---@param is_local boolean
---@return phub.sql.statement
function resets.role(found, is_local)
  return { text = RESTORE_ROLE, values = { found.user, found.role, tostring(is_local) } }
end

--- A rollback has undone all else.
---@param is_shared boolean
---@return phub.sql.statement[]
function resets.after_rollback(is_shared) return is_shared and AFTER_ROLLBACK or DISCARD_ALL end

---@param found phub.sql.found
---@return phub.sql.statement[]
function resets.after_commit(found)
  if not found.settings then return DISCARD_ALL end
  local settings = { text = RESTORE_SETTINGS, values = { found.settings, array_of(found.unset) } }
  return { BEGIN, resets.role(found, false), settings, UNLOCK, FORGET_SEQUENCES, DROP_TEMPORARY, UNLISTEN, COMMIT }
end

return resets
