-- The rule for the name of an actor, which references and the type `name` in signatures share.
local MAX_BYTES = 255

local actor_names = {
  HUB = "actors", -- the id of their hub
  MAX_BYTES = MAX_BYTES,
  RULE = ("a string of 1 to %d bytes or an integer"):format(MAX_BYTES),
}

---@param value any
---@return string|integer?  nil if the value is no name
function actor_names.parse(value)
  if type(value) == "number" then return math.tointeger(value) end
  if type(value) == "string" and #value > 0 and #value <= MAX_BYTES then return value end
end

return actor_names
