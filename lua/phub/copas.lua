-- copas in processes: its loop lets other processes run, and its threads may call functions of phub that wait.
--
-- The table is copas' own, with functions around some of its own.
require "phub.internal.lua_version"
local core = require "phub.core"
local select = require "phub.socket.select"

-- copas drives its threads by Lua's functions, also where the program has given other libraries phub.coroutine.
local given = coroutine
rawset(_G, "coroutine", core.lua_coroutine or given)
local found, copas = pcall(require, "copas")
rawset(_G, "coroutine", given)
if not found then error("phub.copas needs copas (LuaRocks: copas): " .. copas, 0) end
local version = tostring(copas._VERSION)
if (tonumber(version:match "%d+") or 0) < 4 then
  error("phub.copas needs copas 4 or later, and this is " .. version, 0)
end

-- Other processes and phub's wake-ups call copas, so it must not be preempted halfway through an update of its queues.
-- The program's code in a thread may be preempted, since it could make the same calls itself.
local source = debug.getinfo(copas.wakeup, "S").source
core.never_preempt(source)
core.never_preempt(source:gsub("%.lua$", "") .. "/") -- its locks, queues and semaphores
for _, name in ipairs { "binaryheap", "timerwheel" } do
  for _, fn in pairs(package.loaded[name] or {}) do
    if type(fn) == "function" then core.never_preempt(debug.getinfo(fn, "S").source) end
  end
end

-- Code that is neither phub's nor copas', and longer than the interval at which a due preemption looks for such code.
local allow_preemption = assert(load("for _ = 1, 128 do end", "=copas' loop"))

require "phub.socket" -- after that, closing a TLS connection of luasec's does not block the node
local function adopt(socket) core.adopt_fd(socket:getfd()) end

-- ---- The loop: copas waits in `select` alone ---------------------------------------------------

local LOOP = {} -- stands for copas' calls of `select`

require "socket".select = function(receivers, senders, seconds)
  local readable, writable, err = select.select(receivers, senders, seconds, LOOP)
  allow_preemption() -- a long transfer runs no code of the program
  return readable, writable, err
end

-- Other processes may call these while the loop waits, which has to look again then.
for _, name in ipairs { "wakeup", "removeserver" } do
  local change = copas[name]
  copas[name] = function(...)
    select.wake(LOOP)
    return change(...)
  end
end

-- ---- Threads -----------------------------------------------------------------------------------

local threads = setmetatable({}, { __mode = "k" })

-- fn, for a thread of copas
local function in_thread(fn)
  return type(fn) == "function" and function(...)
    threads[coroutine.running()] = true
    return fn(...)
  end or fn
end

-- Threads are known by the functions that they begin with.
for _, name in ipairs { "addthread", "addnamedthread" } do
  local add = copas[name]
  copas[name] = function(first, second, ...) -- one of them is the name, or the first argument of the thread
    select.wake(LOOP)
    if type(first) == "function" then return add(in_thread(first), second, ...) end
    return add(first, in_thread(second), ...)
  end
end

-- copas forgets a close that happens during its `select`, and the socket's reader would hang. So a thread repeats it.
local close = copas.close
function copas.close(socket, ...)
  if not threads[coroutine.running()] then copas.addthread(pcall, close, socket) end
  return close(socket, ...)
end

local add_server = copas.addserver
function copas.addserver(server, handler, ...)
  select.wake(LOOP)
  adopt(server)
  return add_server(server, in_thread(function(client, ...)
    adopt(client)
    return handler(client, ...)
  end), ...)
end

-- One thread, which copas has made itself, calls all callbacks of `timeout`.
local timeout, timer = copas.timeout, nil
function copas.timeout(delay, callback)
  if timer or not callback then return timeout(delay, callback) end
  return timeout(delay, function(...)
    timer = coroutine.running()
    threads[timer] = true
    return callback(...)
  end)
end

local LONG = 1e9 -- seconds. For copas a thread that sleeps without an end is no work, and its loop would end

core.add_loop(function()
  local thread = coroutine.running()
  return threads[thread] and {
    pause = function() copas.sleep(LONG) end,
    wake = function() copas.wakeup(thread) end,
  }
end)

return copas
