-- Keeps the code that a check runs on stored data from acting outside this OS process. A replay stops before such an
-- effect. Other code gets an error: migrations, views, and the to-be-closed variables of a replay that has stopped.
local core = require "phub.core"
local once = require "phub.app.once"
local refusals = require "phub.app.command.check.refusals"

local effects = {}

effects.REFUSED = "phub check runs no offloaded function, starts no OS process, changes no file, and uses no socket"

local SOCKET_CLASSES = { "tcp{master}", "tcp{client}", "udp{connected}", "udp{unconnected}" } -- of luasocket
local is_loaded = false

local function refuse()
  if not is_loaded then return end
  local pid = core.self()
  local instance = pid and once.instance_of(pid)
  if instance then once.stop_dry(instance, "spawn") end
  refusals.raise(effects.REFUSED)
end

---@param module table
---@param names string[]
local function guard(module, names)
  for _, name in ipairs(names) do
    local act = module[name]
    rawset(module, name, act and function(...)
      refuse()
      return act(...)
    end)
  end
end

-- What the program appends is dropped, so that a line for a log file does not end its check.
local function guard_files()
  local open, popen, output = io.open, io.popen, io.output
  local methods = getmetatable(io.stdin).__index
  local write = methods.write
  local is_programs = setmetatable({}, { __mode = "k" }) ---@type table<file*, true>
  local function note(file, ...)
    if file then is_programs[file] = true end
    return file, ...
  end
  rawset(io, "open", function(path, mode)
    local access = tostring(mode or "r")
    if access:find "[w+]" then refuse() end
    return note(open(is_loaded and access:find "^a" and "/dev/null" or path, mode))
  end)
  rawset(io, "popen", function(line, mode)
    refuse()
    return note(popen(line, mode))
  end)
  rawset(io, "output", function(file)
    if type(file) ~= "string" then return output(file) end
    refuse()
    return note(output(file))
  end)
  function methods.write(file, ...)
    if is_loaded and is_programs[file] then return file end
    return write(file, ...)
  end
  rawset(io, "write", function(...) return output():write(...) end)
end

--- Before the program is loaded, since it may keep these functions in variables.
function effects.prepare()
  guard(os, { "execute", "remove", "rename", "tmpname" })
  guard_files()
end

--- After the top level of the program has run.
function effects.forbid()
  is_loaded = true
  core.forbid_effects(refuse)
  pcall(require, "socket.core")
  for _, name in ipairs(SOCKET_CLASSES) do
    local class = debug.getregistry()[name]
    if class then guard(class.__index, { "connect", "send", "sendto" }) end
  end
  if package.loaded["socket.core"] then guard(package.loaded["socket.core"], { "connect" }) end
end

return effects
