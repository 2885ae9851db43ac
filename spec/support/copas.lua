-- The part of copas that phub.copas builds on, for machines without copas: threads, their sleep, timeouts, and servers.
local socket = require "socket"
local coroutine = coroutine -- copas keeps the functions that it finds, too

local loop = { _VERSION = "Copas 4 of the specs" }
local due = {}     -- threads that sleep, with the time until which they do
local readers = {} -- server sockets and their handlers
local timers = {}  -- time and callback, by thread
local timer        -- the thread that calls them

-- copas updates its queues in many steps, and breaks if it is entered meanwhile. With `is_slow`, an update outlasts a time slice.
local is_updating = false
local function set_due(thread, at)
  assert(not is_updating, "copas was entered during an update")
  is_updating = true
  local ends = loop.is_slow and os.clock() + 0.02
  repeat until not ends or os.clock() > ends
  due[thread] = at
  is_updating = false
end

local function resume(thread, ...)
  local ok, seconds = coroutine.resume(thread, ...)
  assert(ok, seconds)
  if coroutine.status(thread) ~= "dead" then
    assert(type(seconds) == "number", "a thread has yielded something unknown")
    set_due(thread, socket.gettime() + seconds)
  end
end

function loop.sleep(seconds) coroutine.yield(seconds) end

function loop.addthread(fn, ...)
  local thread = coroutine.create(function(...)
    loop.sleep(0) -- the loop resumes it
    fn(...)
  end)
  resume(thread, ...)
  return thread
end

loop.addnamedthread = loop.addthread

function loop.timeout(delay, callback)
  timers[coroutine.running()] = delay > 0 and { at = socket.gettime() + delay, callback = callback } or nil
end

timer = loop.addthread(function()
  while true do
    for thread, entry in pairs(timers) do
      if entry.at <= socket.gettime() then
        timers[thread] = nil
        entry.callback(thread)
        break
      end
    end
    loop.sleep(0.01)
  end
end)

function loop.addserver(server, fn)
  server:settimeout(0)
  readers[server] = fn
end

function loop.removeserver(server) readers[server] = nil end

-- Like copas, this loop misses a close during its `select`.
local is_selecting, is_closed = false, {}
function loop.close(object)
  is_closed[object] = not is_selecting
  return object:close()
end

function loop.receive(object) -- of a silent peer
  repeat loop.sleep(0.01) until is_closed[object]
  return nil, "closed"
end

function loop.wakeup(thread)
  if due[thread] then set_due(thread, 0) end
end

local function has_work()
  return next(readers) or next(timers) or next(due) ~= timer or next(due, timer)
end

function loop.loop()
  while has_work() do
    local list, seconds = {}, 60
    for server in pairs(readers) do list[#list + 1] = server end
    for _, at in pairs(due) do seconds = math.min(seconds, math.max(at - socket.gettime(), 0)) end
    is_selecting = true
    local readable = socket.select(list, nil, seconds)
    is_selecting = false
    for _, server in ipairs(readable) do loop.addthread(readers[server], server:accept()) end
    local now, ready = socket.gettime(), {}
    for thread, at in pairs(due) do
      if at <= now then ready[#ready + 1] = thread end
    end
    for _, thread in ipairs(ready) do
      due[thread] = nil
      resume(thread)
    end
  end
end

return loop
