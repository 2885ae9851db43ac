-- Between methods, `data` of an instance is its packed state. A major garbage collection visits every table, so the
-- tables of all awake actors would stop the node. Each method gets fresh tables anyway, and these now die young.
local core = require "phub.app.core"

local idle_states = {}

-- Packing gains nothing for a few fields. The saved state of an actor that does not exist is smaller too.
local MAX_UNPACKED_BYTES = 64

--- The code of hidden types reads their states from outside their methods.
---@param def phub.actor.definition
---@param packed string
---@return boolean
function idle_states.stays_packed(def, packed) return #packed > MAX_UNPACKED_BYTES and not def.is_hidden end

--- The state of the calling actor as it is saved. nil for lack of memory.
---@param data table|string|nil
---@return string?
function idle_states.pack(data)
  if type(data) == "string" then return data end
  return (core.once_pack_state(data))
end

return idle_states
