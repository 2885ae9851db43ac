-- The actor types that queries can ask for. phub.actor, which lies above this layer, supplies them.
local actor_names = require "phub.internal.actor_names"

local catalog = { HUB = actor_names.HUB }

--- The declared types, sorted by name: none in a program without actors.
---@type fun(): phub.actor.definition[]
catalog.types = function() return {} end

---@type fun(name: string): phub.actor.definition?
catalog.get = function() return nil end

--- Makes `self` of a packed state, for reading. False if the actor does not exist.
---@type fun(def: phub.actor.definition, name: string, packed: string): table|false|nil, phub.error?
catalog.decode = function() error "no actor type is declared" end

return catalog
