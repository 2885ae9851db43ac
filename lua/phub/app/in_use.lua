-- What the program uses of the application layer. Each part enters itself here, so that phub.operator can report on it
-- without loading it.

---@class phub.app.in_use
---@field once? table  the module phub.once
---@field gateways? { memory: (fun(): integer), problems: (fun(): phub.problem.finding[]) }  of those that are running
---@field sql_pools table<phub.operator.sql_pool, true>
local in_use = { sql_pools = setmetatable({}, { __mode = "k" }) }

return in_use
