-- The actor types that queries can ask for. phub.actor, which lies above this layer, supplies them.
local catalog = { HUB = "actors" }

--- The declared types, sorted by name: none in a program without actors.
---@type fun(): phub.actor.definition[]
catalog.types = function() return {} end

return catalog
