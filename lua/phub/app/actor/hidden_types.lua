-- The start function of each hidden actor type, by the type's name. Stored specs name this module.
---@type table<string, fun(): phub.pid?, any>
local hidden_types = {}

return hidden_types
