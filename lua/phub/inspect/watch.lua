-- The lines of this node's log about one child, for `phub why`.
local core = require "phub.core"

local watch = {}

local LINES = 100
local SHOWN_ID = 100 -- bytes of an id that the log shows

-- Does a line of the log name this child? "child ID of hub HUB", or "hub HUB: ... child ID: ..."
local function names(message, hub, id)
  local shown = "child " .. core.log_text(id:sub(1, SHOWN_ID))
  if not message:find("hub " .. core.log_text(hub), 1, true) then return false end
  local _, at = message:find(shown, 1, true)
  while at and #id <= SHOWN_ID and message:find("^[^ :,;)]", at + 1) do -- the beginning of another id
    _, at = message:find(shown, at, true)
  end
  return at ~= nil
end

---@class phub.watch.child
---@field lines phub.log_line[]  the last ones of this node's log that name the child

---@param hub string
---@param id string
---@return phub.watch.child
function watch.child(hub, id)
  local lines, read = {}, 0
  while true do
    local line = core.log_next(read)
    if not line then break end
    read = line.number
    if not line.fields and names(line.message, hub, id) then lines[#lines + 1] = line end
  end
  return { lines = table.move(lines, math.max(1, #lines - LINES + 1), #lines, 1, {}) }
end

return watch
