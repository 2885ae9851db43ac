-- Points at the user's program, as opposed to phub's own modules, in errors and warnings.
local core = require "phub.core"

local program = {}

--- True in the Lua state that has loaded phub.testing, as opposed to its nodes.
program.is_test = false

local PHUB = debug.getinfo(1, "S").source:match "^(.*)internal/program%.lua$" or "=?"

local MAX_WARNINGS = 1000 -- a program that generates code has ever new lines

local warned = {} ---@type table<string, true>
local warned_count = 0

--- True if a frame of the stack is Lua code outside phub.
---@param info debuginfo  with the fields of "Sl"
---@return boolean
function program.owns(info) return info.currentline > 0 and info.source:sub(1, #PHUB) ~= PHUB end

--- True if phub's own Lua code runs at this level of the caller's stack.
---@param level integer
---@return boolean
function program.is_phub_frame(level)
  local info = debug.getinfo(level + 1, "S")
  return info ~= nil and info.source:sub(1, #PHUB) == PHUB
end

--- True for a Lua function outside phub.
---@param value any
---@return boolean
function program.has_function(value)
  if type(value) ~= "function" then return false end
  local info = debug.getinfo(value, "S")
  return info.what ~= "C" and info.source:sub(1, #PHUB) ~= PHUB
end

--- The nearest caller outside phub; nil if tail calls have removed all of them.
---@return function?
function program.caller()
  for level = 2, math.huge do
    local info = debug.getinfo(level, "Slf")
    if not info or program.owns(info) then return info and info.func end
  end
end

--- "FILE:LINE" of the nearest caller outside phub; nil if tail calls have removed all of them.
---@return string?
function program.place()
  for level = 2, math.huge do
    local info = debug.getinfo(level, "Sl")
    if not info then return nil end
    if program.owns(info) then
      return ("%s:%d"):format(info.short_src, info.currentline)
    end
  end
end

--- "FILE:LINE" at which a function is defined.
---@param fn function
---@return string
function program.place_of(fn)
  local info = debug.getinfo(fn, "S")
  return ("%s:%d"):format(info.short_src, info.linedefined)
end

local function log_once(kind, place, format, ...)
  local prefix = place and place .. ": " or ""
  if warned_count == MAX_WARNINGS or warned[prefix .. format] then return end
  warned[prefix .. format] = true
  warned_count = warned_count + 1
  core.log("warn", prefix .. format:format(...), kind)
  if warned_count == MAX_WARNINGS then
    core.log("warn", ("%d warnings about lines of the program; further ones are not logged"):format(MAX_WARNINGS))
  end
end

--- Logs a warning about a line of the program, unless this node has logged one of that kind for that line.
---@param place string?
---@param format string  identifies the kind of warning
---@param ... any
function program.warn_once(place, format, ...) log_once(nil, place, format, ...) end

--- The same for a line that may be meant as it is. Such a warning fails no simulation.
---@param place string?
---@param format string
---@param ... any
function program.advise(place, format, ...) log_once("advice", place, format, ...) end

--- True for one of phub's modules, which a call with a colon passes as the first argument.
---@param value any
---@return boolean
function program.is_phub_module(value)
  for name, module in core.unordered_next, package.loaded do
    if rawequal(module, value) and type(name) == "string" and name:find "^phub%f[.\0]" then return true end
  end
  return false
end

return program
