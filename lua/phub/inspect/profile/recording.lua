-- Counts the sampled stacks of this node. A sample runs in the middle of any code, so it calls nothing else of phub.
local core = require "phub.core"
local entry_points = require "phub.internal.entry_points"
local program = require "phub.internal.program"
local sources = require "phub.internal.sources"

local getinfo, getlocal = debug.getinfo, debug.getlocal

local recording = {}

local INTERVAL_MS = 5
local END_FRAMES = 40 -- of a deeper stack, this many frames are read at each end
local MAX_STACKS = 5000 -- further ones keep only their function

---@class phub.profile.function
---@field name? string
---@field place string  "FILE:LINE" of its definition, or "[C]"
---@field number integer
---@field closure? function  if it is the program's

---@class phub.profile.sample
---@field frames phub.profile.function[]  the innermost first
---@field owner? phub.profile.function  the innermost one of the program
---@field entry? string  such as "method order.pay"

---@class phub.profile.stack
---@field ms integer
---@field entry? string
---@field name? string  of the program's innermost function
---@field place? string  likewise
---@field frames string[]  the outermost first

---@class phub.profile.result
---@field stacks phub.profile.stack[]
---@field cpu_ms integer  of the interpreter's thread, also outside Lua
---@field has_expired? boolean  it covers less time than the command has asked for

---@class phub.profile.recording
---@field began integer
---@field counts { sample: phub.profile.sample, ms: integer }[]
---@field by_key table<string, { sample: phub.profile.sample, ms: integer }>
local Recording = {}
Recording.__index = Recording

local active = {} ---@type phub.profile.recording[]
local functions = {} ---@type table<string, phub.profile.function>
local last_number = 0

-- ---- taking a sample -----------------------------------------------------------------------------

---@param thread thread
---@return integer  the number of its frames
local function depth_of(thread)
  local present, absent = 0, 16
  while getinfo(thread, absent, "") do
    present = absent
    absent = 2 * absent
  end
  while absent - present > 1 do
    local middle = (present + absent) // 2
    if getinfo(thread, middle, "") then present = middle else absent = middle end
  end
  return absent
end

---@param info debuginfo
---@return phub.profile.function
local function function_of(info)
  local is_c = info.what == "C"
  local key = is_c and (info.name or "?") or info.source .. ":" .. info.linedefined
  local found = functions[key]
  if not found then
    local file = info.source:match "^[@=](.*)" or "[string]" -- the text of a loaded string may hold values
    last_number = last_number + 1
    found = { number = last_number, place = is_c and "[C]" or file .. ":" .. info.linedefined }
    if program.has_function(info.func) then found.closure = info.func end
    functions[key] = found
  end
  found.name = found.name or info.name
  return found
end

---@param sample phub.profile.sample
---@param thread thread
local function add_frames(sample, thread)
  local level = 0
  local info = getinfo(thread, level, "Snf")
  while info do
    local describe = entry_points[info.func]
    if describe then
      local _, a = getlocal(thread, level, 1)
      local _, b = getlocal(thread, level, 2)
      local _, c = getlocal(thread, level, 3)
      sample.entry = describe(a, b, c)
      if sample.entry then return end
    end
    local fn = function_of(info)
    table.insert(sample.frames, fn)
    if fn.closure and not sample.owner then sample.owner = fn end
    level = level + 1
    if level == END_FRAMES then level = math.max(level, depth_of(thread) - END_FRAMES) end
    info = getinfo(thread, level, "Snf")
  end
end

---@param sample phub.profile.sample
---@return string
local function key_of(sample)
  local parts = { sample.entry or "" } ---@type (string|integer)[]
  for i, fn in ipairs(sample.frames) do parts[i + 1] = fn.number end
  return table.concat(parts, ";")
end

---@param sample phub.profile.sample
---@param ms integer
function Recording:add(sample, ms)
  local key = key_of(sample)
  if not self.by_key[key] and #self.counts >= MAX_STACKS then
    sample = { entry = sample.entry, owner = sample.owner, frames = { sample.owner or sample.frames[1] } }
    key = key_of(sample)
  end
  if not self.by_key[key] then
    table.insert(self.counts, { sample = sample, ms = 0 })
    self.by_key[key] = self.counts[#self.counts]
  end
  self.by_key[key].ms = self.by_key[key].ms + ms
end

---@param intervals integer
---@param ... thread  the running one, and those that have resumed it
local function take_sample(intervals, ...)
  local sample = { frames = {} } ---@type phub.profile.sample
  for _, thread in ipairs { ... } do
    if not sample.entry then add_frames(sample, thread) end
  end
  for _, each in ipairs(active) do each:add(sample, intervals * INTERVAL_MS) end
end

-- ---- results -------------------------------------------------------------------------------------

--- Lua knows only the caller's name for a function, and none after a tail call. So the definition comes first.
---@param fn phub.profile.function
---@return string
local function name_of(fn)
  local info = fn.closure and getinfo(fn.closure, "S")
  local source = info and sources.read(fn.closure)[info.source]
  if not (info and source) then return fn.name or "function" end
  local line = sources.line(source, info.linedefined)
  local assigned = line:match "([%w_.]+)%s*=%s*function%s*%("
  return line:match "function%s+([%w_.:]+)%s*%(" or assigned or "function"
end

--- Ends the recording.
---@return phub.profile.result
function Recording:finish()
  self:__close()
  local result = { stacks = {}, cpu_ms = core.sampler_clock() - self.began }
  local names = {} ---@type table<phub.profile.function, string>
  for i, count in ipairs(self.counts) do
    local sample, frames = count.sample, {}
    for _, fn in ipairs(sample.frames) do
      names[fn] = names[fn] or name_of(fn)
      table.insert(frames, 1, names[fn] .. " " .. fn.place)
    end
    result.stacks[i] = { ms = count.ms, entry = sample.entry, frames = frames, name = names[sample.owner],
      place = sample.owner and sample.owner.place }
    if i % 100 == 0 then core.yield() end
  end
  return result
end

function Recording:__close()
  for i, each in ipairs(active) do
    if each == self then table.remove(active, i) end
  end
  if active[1] then return end
  core.sampler_stop()
  functions = {}
end

--- Records until the result is closed or finished. Several recordings share their samples.
---@return phub.profile.recording?
---@return phub.error?
function recording.start()
  if not active[1] then
    local ok, err = core.sampler_start(INTERVAL_MS, take_sample)
    if not ok then return nil, err end
  end
  local self = setmetatable({ began = core.sampler_clock(), counts = {}, by_key = {} }, Recording)
  table.insert(active, self)
  return self
end

return recording
