-- Runs a type's migrate_state, so that the functions of phub.actor know which actor they are called for.
local once = require "phub.app.once"

local migration = {}

---@class phub.actor.migration
---@field def phub.actor.definition
---@field name string
---@field is_read? boolean  the result is only read, as for a view. The actor's own migration will change the timers
---@field cancelled? table<string, true>  gets the names of the timers that the migration cancels

--- The migration that the calling process runs.
---@return phub.actor.migration?
function migration.current() return once.subject "migration" end

--- Returns the results of migrate_state.
---@param def phub.actor.definition
---@param name string
---@param saved table
---@param version integer
---@param is_read? boolean
---@param cancelled? table<string, true>
---@return table?
---@return any
function migration.run(def, name, saved, version, is_read, cancelled)
  local subject = { def = def, name = name, is_read = is_read, cancelled = cancelled }
  local _ <close> = once.enter { kind = "migration", subject = subject }
  return def.migrate_state(saved, version)
end

return migration
