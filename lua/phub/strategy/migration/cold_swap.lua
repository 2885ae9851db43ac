-- Stop there, then start here. The child begins anew, unless its state is handed over.
local builtin = require "phub.strategy.builtin"

---@class phub.strategy.cold_swap.options
---@field handover? boolean  the child begins with the state that it had; default: if it has a handover callback
---@field handover_data_wait? number  ms for each of the two handover callbacks, default 3000
---@field max_defer_time? number  ms for which `process.stay` may put a move off, default 600000

---@class phub.strategy.cold_swap : phub.migration
---@overload fun(options?: phub.strategy.cold_swap.options): phub.migration
local cold_swap = builtin.define {
  kind = "migration",
  name = "cold_swap",
}

return cold_swap
