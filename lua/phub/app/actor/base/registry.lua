-- The actor types that this node has declared, and the ids of their actors.
local actor_names = require "phub.internal.actor_names"
local in_use = require "phub.app.in_use"

local registry = { HUB = actor_names.HUB, MAX_NAME = actor_names.MAX_BYTES }

---@class phub.actor.definition : phub.actor.options
---@field name string
---@field class table  what `actor(TYPE)` returns
---@field methods table<string, function>
---@field plans table<string, phub.actor.plan>  by method
---@field specs table<string|integer, phub.hub_child_spec>  weak: of the actors that were called lately, by name
---@field members table<string, any>  the methods, and the constants that were assigned to the type
---@field tasks table<string, function>  Type.tasks, unless the type has a member of that name
---@field metatable table  of `self`
---@field start string[]  for specs
---@field declarer? function  the chunk or function that has declared the type
---@field sources? table<string, phub.source>  its file, and the modules that the file requires
---@field code_digest? integer  see code.lua
---@field place string  where the type was declared, or else first mentioned
---@field allow_takes_state? boolean  it has a fourth parameter
---@field mark_view? phub.object_marker  by the option `view_type`
---@field readers? table<string, true>  the option `reads`
---@field creators? table<string, true>  the option `created_by`
---@field drops_history? true  the option `history` is 0
---@field counters? table<string, phub.inspect.method>  of the methods that have run here; of a runner, its tasks
---@field is_hidden? true  see phub.actor.hidden
---@field state table  with the defaults
---@field state_fields string[]  the names in the option `state`
---@field state_version integer

---@type table<string, phub.actor.definition>
local declared = {}
in_use.actor_types = declared

---@param def phub.actor.definition
function registry.add(def) declared[def.name] = def end

---@param name any
---@return phub.actor.definition?
function registry.get(name) return declared[name] end

--- All types, sorted by name.
registry.all = in_use.list_actor_types

---@param def phub.actor.definition
---@param name string|integer
---@return string
function registry.id(def, name) return def.name .. ":" .. name end

--- The type and the name of the actor with this child id; nil if no declared type can have the id.
---@param id string
---@return phub.actor.definition?
---@return string name
function registry.parse_id(id)
  local type_name, name = id:match "^([^:]+):(.+)$"
  return name and #name <= registry.MAX_NAME and declared[type_name] or nil, name
end

return registry
