-- Start there, hand the state over, then stop here. If anything takes too long, the child stays.
local builtin = require "phub.strategy.builtin"

---@class phub.strategy.hot_swap.options
---@field handover? boolean  the new instance gets the state of the old one; default: with a handover callback
---@field child_migration_timeout? number  ms that the new instance may take to start, default 10000
---@field retention? number  ms that the old instance then waits until the new one has its state, default 5000
---@field handover_data_wait? number  ms that an instance may take to give its state or to take one in, default 3000
---@field confirm_handover? boolean  a child that is no gen_server confirms that it has the state, default false
---@field max_defer_time? number  ms for which `process.stay` may put a move off, default 600000

---@class phub.strategy.hot_swap : phub.migration
---@overload fun(options?: phub.strategy.hot_swap.options): phub.migration
local hot_swap = builtin.define {
  kind = "migration",
  name = "hot_swap",
}

return hot_swap
