-- Keeps the code that a check runs on stored data from acting outside this OS process. A replay stops before such an
-- effect. A migration or a view gets an error, except from files and commands, which it may need for its result.
local core = require "phub.core"
local once = require "phub.once"
local process = require "phub.process"

local effects = {}

effects.REFUSED = "phub check runs no offloaded function, starts no OS process, and uses no socket"

local SOCKET_CLASSES = { "tcp{master}", "tcp{client}", "udp{connected}", "udp{unconnected}" } -- of luasocket
local is_loaded = false

---@return phub.once.instance?
local function current_replay()
  local pid = is_loaded and core.self()
  return pid and once.instance_of(pid) or nil
end

local function stop_replay()
  local instance = current_replay()
  if instance then once.stop_dry(instance, "spawn") end
end

local function refuse()
  stop_replay()
  if is_loaded then error(effects.REFUSED, 0) end
end

---@param module table
---@param names string[]
---@param before function  gets the arguments of each call
local function guard(module, names, before)
  for _, name in ipairs(names) do
    local act = module[name]
    rawset(module, name, act and function(...)
      before(...)
      return act(...)
    end)
  end
end

-- The hashes of phub.crypto depend only on their arguments.
local function before_offload(module, name)
  if module ~= "phub.core" or name ~= "scrypt" then refuse() end
end

-- What a replay appends is dropped, so that a line for a log file does not end its check.
local function guard_files()
  local open, methods = io.open, getmetatable(io.stdin).__index
  local write = methods.write
  rawset(io, "open", function(path, mode)
    local access = tostring(mode or "r")
    if access:find "[w+]" then stop_replay() end
    return open(access:find "^a" and current_replay() and "/dev/null" or path, mode)
  end)
  function methods.write(file, ...)
    if file ~= io.stderr and current_replay() then return file end
    return write(file, ...)
  end
  rawset(io, "write", function(...) return io.output():write(...) end)
  guard(io, { "output" }, function(file)
    if type(file) == "string" then stop_replay() end
  end)
end

--- Before the program is loaded, since it may keep these functions in variables.
function effects.prepare()
  guard(core, { "offload" }, before_offload)
  guard(process, { "offload" }, before_offload)
  guard(core, { "program_start", "adopt_fd", "send_stream" }, refuse)
  guard(os, { "execute", "remove", "rename", "tmpname" }, stop_replay)
  guard(io, { "popen", "tmpfile" }, stop_replay)
  guard_files()
end

--- After the top level of the program has run.
function effects.forbid()
  is_loaded = true
  pcall(require, "socket.core")
  for _, name in ipairs(SOCKET_CLASSES) do
    local class = debug.getregistry()[name]
    if class then guard(class.__index, { "connect", "send", "sendto" }, refuse) end
  end
  if package.loaded["socket.core"] then guard(package.loaded["socket.core"], { "connect" }, refuse) end
end

return effects
