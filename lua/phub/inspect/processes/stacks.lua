-- The stacks of coroutines that do not run at the moment.
local core = require "phub.core"

local stacks = {}

local next = core.unordered_next

local OWN_SOURCES = debug.getinfo(1, "S").source:match "^(.*)inspect/processes/stacks%.lua$"
local MAX_FIELDS = 200 -- of a module, which may be a large table of data

---@class phub.processes.frame
---@field name? string  of the function
---@field file? string  nil: a C function
---@field line? integer
---@field is_program? true  neither phub's nor C

---@alias phub.processes.names table<table|function, string>

---@return boolean
local function is_better(name, known) return not known or #name < #known or #name == #known and name < known end

--- The names of the loaded modules and of their functions.
---@return phub.processes.names
function stacks.names()
  local names = {}
  local function add(value, name)
    if is_better(name, names[value]) then names[value] = name end
  end
  core.undisturbed(function()
    for module_name, module in next, package.loaded do
      if type(module_name) == "string" and type(module) == "table" then
        local prefix = module_name == "_G" and "" or module_name:gsub("^phub%.app%.", ""):gsub("^phub%.", "") .. "."
        local count = 0
        add(module, module_name)
        for key, value in next, module do
          count = count + 1
          if count > MAX_FIELDS then break end
          if type(key) == "string" and type(value) == "function" then add(value, prefix .. key) end
        end
      end
    end
  end)
  return names
end

---@param info debuginfo
---@param names phub.processes.names
---@return phub.processes.frame
local function frame_of(info, names)
  local frame = { name = names[info.func] or info.name ~= "?" and info.name or nil }
  if info.what == "main" then frame.name = "main chunk" end
  if info.what == "C" then return frame end
  frame.file = info.short_src
  frame.line = info.currentline
  frame.is_program = not (OWN_SOURCES and info.source:sub(1, #OWN_SOURCES) == OWN_SOURCES) or nil
  return frame
end

--- The frames of a task, the innermost first. The caller must be undisturbed since it has got the task.
---@param task thread[]  each has resumed the next one
---@param names phub.processes.names
---@param is_last fun(frame: phub.processes.frame, count: integer): boolean?
---@return phub.processes.frame[]
---@return boolean  further frames may follow
function stacks.read(task, names, is_last)
  local frames = {}
  for i = #task, 1, -1 do
    for level = 0, math.maxinteger do
      local info = debug.getinfo(task[i], level, "Slnf")
      if not info then break end
      table.insert(frames, frame_of(info, names))
      if is_last(frames[#frames], #frames) then return frames, true end
    end
  end
  return frames, false
end

--- The program's innermost frame, and the function that it has called.
---@param frames phub.processes.frame[]
---@return phub.processes.frame?
---@return phub.processes.frame?
function stacks.innermost(frames)
  for i, frame in ipairs(frames) do
    if frame.is_program then return frame, frames[i - 1] end
  end
end

--- The program's frames and those that they have called. A process of phub's own keeps all frames with a name or file.
---@param frames phub.processes.frame[]
---@return phub.processes.frame[]
function stacks.trim(frames)
  local kept, has_program = {}, stacks.innermost(frames) ~= nil
  for i, frame in ipairs(frames) do
    local is_near_program = frame.is_program or frames[i + 1] and frames[i + 1].is_program
    if (is_near_program or not has_program) and (frame.name or frame.file) then table.insert(kept, frame) end
  end
  return kept
end

return stacks
