-- Wraps os.time, os.date and math.random, whose results a replay has to get as well. See lua/src/process/readings.h.
local core = require "phub.core"

local wrapped = {}

-- Of the wrappers, and of the functions that they wrap. One of those may be the wrapper of an earlier copy of phub.
local names = setmetatable({}, { __mode = "k" }) ---@type table<function, string>
local hooks = {} ---@type table<string, function>

local function wrap(library, field, name)
  local former = library[field]
  rawset(library, field, core.once_wrap_reading(former, hooks, name))
  names[former] = name
  names[library[field]] = name
end
wrap(os, "time", "os.time")
wrap(os, "date", "os.date")
wrap(math, "random", "math.random")

--- Registers what runs in place of such a function inside exactly_once callbacks and readers.
---@param name "os.time"|"os.date"|"math.random"
---@param hook fun(former: function, ...): any
function wrapped.set_hook(name, hook) hooks[name] = hook end

--- A program may have replaced these functions since phub was loaded, and may pass either version.
---@param fn function
---@return string?
function wrapped.name_of(fn)
  if fn == os.time then return "os.time" end
  if fn == os.date then return "os.date" end
  if fn == math.random then return "math.random" end
  return names[fn]
end

return wrapped
