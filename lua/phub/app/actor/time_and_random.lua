-- Time and random numbers that are the same in a replay: what os.time, os.date and math.random do inside methods.
local context = require "phub.app.actor.base.context"
local core = require "phub.core"
local mistakes = require "phub.app.actor.base.mistakes"
local once = require "phub.app.once"
local registry = require "phub.app.actor.base.registry"
local wrapped = require "phub.internal.wrapped"

local time_and_random = {}

-- The result of a watched reader that has read the clock serves no later watch.
local function note_clock(...)
  local reader = context.reader()
  if reader then reader.has_read_clock = true end
  return ...
end

--- The time in ms since 1970.
---@return integer
function time_and_random.now() return context.current() and once.time() or note_clock(core.wall()) end

-- SplitMix64. A journal holds no drawn values, so nothing in `time_and_random.draw` may ever change.
local function next_bits(source)
  local z = source.generator + 0x9e3779b97f4a7c15
  source.generator = z
  z = (z ~ z >> 30) * 0xbf58476d1ce4e5b9
  z = (z ~ z >> 27) * 0x94d049bb133111eb
  return z ~ z >> 31
end

--- math.random with valid arguments, on the generator in `source`.
---@param source { generator: integer }
---@param m? integer
---@param n? integer
---@return number
function time_and_random.draw(source, m, n)
  if not m then return (next_bits(source) >> 11) * 0x1p-53 end
  local low, high = n and math.tointeger(tonumber(m)) or 1, math.tointeger(tonumber(n or m))
  if not n and high == 0 then return next_bits(source) end
  local span = high - low
  local mask = span
  for i = 0, 5 do mask = mask | mask >> (1 << i) end
  while true do
    local offset = next_bits(source) & mask
    if not math.ult(span, offset) then return low + offset end
  end
end

-- Calls Lua's own function, whose errors must name the program's line.
local function call(fn, name, ...)
  local ok, result = pcall(fn, ...)
  if ok then return result end
  mistakes.raise("%s", tostring(result):gsub(" to '.-'", " to '" .. name .. "'", 1))
end

wrapped.set_hook("os.time", function(time, fields)
  if fields ~= nil then return call(time, "time", fields) end
  return context.current() and once.time() // 1000 or note_clock(call(time, "time"))
end)

wrapped.set_hook("os.date", function(date, format, at)
  if at == nil then at = context.current() and once.time() // 1000 or note_clock(nil) end
  return call(date, "date", format, at)
end)

wrapped.set_hook("math.random", function(random, ...)
  local number = call(random, "random", ...)
  local instance = context.current()
  if not instance then return number end
  local def = instance.job and registry.get(instance.job.type) or instance.def
  return once.draw(def.sources or {}, time_and_random.draw, ...)
end)

return time_and_random
