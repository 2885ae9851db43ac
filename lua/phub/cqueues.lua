-- cqueues in processes: its loops let other processes run, and its threads may call functions of phub that wait.
--
-- The table is cqueues' own, with two functions replaced. So libraries on top of it, such as lua-http, work as well.
require "phub.internal.lua_version"
local closing = require "phub.internal.closing"
local core = require "phub.core"
local process = require "phub.process"

local found, cqueues = pcall(require, "cqueues")
if not found then error("phub.cqueues needs cqueues (Debian: lua-cqueues, LuaRocks: cqueues): " .. cqueues, 0) end
local condition = require "cqueues.condition"

-- ---- Loops -------------------------------------------------------------------------------------

local SLICE = 5 -- ms

---@class phub.cqueues.step  a process runs threads of a loop
---@field pid phub.pid
---@field loop userdata
---@field due number  when the loop gives way

local stepping = {} ---@type table<phub.pid, phub.cqueues.step>
local Step = { __close = function(self) stepping[self.pid] = nil end }

-- Does the caller run in a thread of cqueues? A process that such a thread has started begins inside of it: it waits
-- until phub resumes it.
local function in_thread()
  while cqueues.running() do
    if stepping[process.self()] then return true end
    process.sleep(0)
  end
  return false
end

local step
local function step_once(running) return step(running.loop, 0) end
step = cqueues.interpose("step", function(self, timeout)
  if in_thread() then return step(self, timeout) end -- the loop of that thread polls this one
  local seconds = self:empty() and 0 or math.min(timeout or math.huge, self:timeout() or math.huge)
  if seconds > 0 then process.wait_fd(self, "r", seconds * 1000) end
  local pid = process.self()
  local due = core.gives_way() and process.now() + SLICE or math.huge
  stepping[pid] = setmetatable({ pid = pid, loop = self, due = due }, Step)
  return closing(stepping[pid], step_once)
end)

-- Threads of cqueues cannot be preempted. So the loop gives way as a whole, when one of them is about to wait and the
-- time slice is over: cqueues hands a bare yield on to phub, and then goes on with that thread. Through a loop inside
-- another one it would not get.
local function give_way()
  local loop, is_thread = cqueues.running()
  local running = stepping[process.self()]
  if not is_thread or loop ~= running.loop or process.now() < running.due then return end
  coroutine.yield()
  running.due = process.now() + SLICE
end

-- Outside of threads cqueues has one loop for all callers, which would wake one another. Here each has its own.
local idle, poll = {}, cqueues.poll

---@param ... any  seconds, and what cqueues can poll
---@return any ...  those that are ready
function cqueues.poll(...)
  if in_thread() then
    give_way()
    return poll(...)
  end
  local loop = table.remove(idle) or cqueues.new()
  local results
  loop:wrap(function(...) results = table.pack(poll(...)) end, ...)
  local ok, err = loop:loop()
  if not ok then error(err, 2) end
  idle[#idle + 1] = loop
  return table.unpack(results, 1, results.n)
end

-- ---- Sockets -----------------------------------------------------------------------------------

local socket = require "cqueues.socket" -- it keeps the `poll` above

-- A socket knows from the last call what it waits for. So between a call that has to wait and the poll behind it no
-- other process may use the socket. (Threads are not preempted anyway.)
local function undisturbed(fn)
  return function(...)
    if in_thread() then return fn(...) end
    return process.undisturbed(fn, ...)
  end
end

for name in ("accept checktls connect fill flush listen pack read recvfd sendfd starttls unpack write xread xwrite")
  :gmatch "%l+" do
  local method
  method = socket.interpose(name, undisturbed(function(...) return method(...) end))
end

local lines
lines = socket.interpose("lines", function(...) return undisturbed(lines(...)) end)

-- ---- Threads -----------------------------------------------------------------------------------

core.add_loop(function()
  local _, is_thread = cqueues.running()
  if not is_thread then return nil end
  local over = condition.new()
  return { pause = function() over:wait() end, wake = function() over:signal() end }
end)

return cqueues
