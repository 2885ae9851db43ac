-- Lua's `coroutine` for libraries that drive coroutines of their own and know nothing of phub. When one of these waits,
-- what has resumed it waits as well, up to the process. So `resume` returns only what the coroutine itself hands over.
require "phub.internal.lua_version"
local core = require "phub.core"

core.lua_coroutine = coroutine -- which a program may replace by this module: see copas.lua

---@class phub.coroutine : coroutinelib
local own = {}
for name, fn in pairs(coroutine) do own[name] = fn end

--- As `coroutine.resume`, but waits where the coroutine waits.
---@type fun(co: thread, ...: any): boolean, ...
own.resume = core.resume_along
--- As `coroutine.wrap`, but its function waits where the coroutine waits (`process.wrap`).
---@type fun(fn: function): fun(...: any): ...
own.wrap = core.wrap

return own
