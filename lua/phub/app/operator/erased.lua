-- What each node does when an actor has been erased.
local core = require "phub.core"
local once = require "phub.app.once"
local recent_errors = require "phub.app.operator.recent_errors"

local erased = {}

local WARNING = "hub %s: %s may still have the data of erased actors. Delete it unless you need it after a loss"

local has_warned = {} ---@type table<string, true>  by path

-- Damaged files cannot be edited, and may have the last copies of other actors.
---@param hub_id string
---@param directory string
local function warn_of_damaged_files(hub_id, directory)
  for _, name in ipairs(core.list_directory(directory) or {}) do
    local path = directory .. "/" .. name
    if name:find "^damaged%-" and not has_warned[path] then
      has_warned[path] = true
      core.log("warn", WARNING:format(hub_id, path))
    end
  end
end

---@param hub_id string
---@param id string
---@return true
function erased.forget(hub_id, id)
  local directory = core.forget_erased(hub_id, id)
  once.erase_unlisted_tasks(id)
  recent_errors.forget(id)
  if directory then warn_of_damaged_files(hub_id, directory) end
  return true
end

return erased
