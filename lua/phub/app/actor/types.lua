-- The start function of each declared actor type, by the type's name. Stored specs name this module, and
-- core/hub/base/fields.c recognises actors by it.
---@type table<string, fun(): phub.pid?, any>
local types = {}

return types
