-- Runs a type's migrate_state, so that the functions of phub.actor know which actor they are called for.
local core = require "phub.core"

local migration = {}

---@class phub.actor.migration
---@field def phub.actor.definition
---@field name string
---@field is_read? boolean  the result is only read, as for a view. The actor's own migration will change the timers
---@field package pid phub.pid
---@field package outer? phub.actor.migration

local running = {} ---@type table<phub.pid, phub.actor.migration>

local Migration = { __close = function(self) running[self.pid] = self.outer end }

--- The migration that the calling process runs.
---@return phub.actor.migration?
function migration.current() return running[core.self()] end

--- Returns the results of migrate_state.
---@param def phub.actor.definition
---@param name string
---@param saved table
---@param version integer
---@param is_read? boolean
---@return table?
---@return any
function migration.run(def, name, saved, version, is_read)
  local pid = core.self()
  local self <close> = setmetatable({ def = def, name = name, is_read = is_read, pid = pid, outer = running[pid] },
    Migration)
  running[pid] = self
  return def.migrate_state(saved, version)
end

return migration
