-- Calls a function of tenants.lua as an observer, which runs no children. See service.lua.
local phub = require "phub"
local command = assert(require "tenants"[arg[1]], "add, set_interval, move, total or remove expected")
assert(phub.node.start { name = "admin@127.0.0.1", join = { "eu1@127.0.0.1" } })
assert(phub.start_link { hub_id = "pollers", runs_children = false })
print((assert(command(table.unpack(arg, 2)))))
phub.node.stop()
