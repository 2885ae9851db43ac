-- A node with the hub "rooms", for `phub run`. Its arguments are the ids of its children.
local phub = require "phub"

local specs = {}
for i, id in ipairs(arg) do specs[i] = { id = id, start = { "spec.support.inspected", "start" } } end
assert(phub.start_link { hub_id = "rooms", child_specs = specs })
