-- luv's loop for phub.luv: phub's loop turns it, and callbacks run in the name of the process that has set them.
--
-- Callbacks of luv itself run inside its loop, where nothing can wait. So each gets a coroutine of its process
-- (lua/src/io/callbacks.c).
local uv = require "luv"
local core = require "phub.core"
local process = require "phub.process"
local turn_loop, run_line, line_open = core.turn_loop, core.run_line, core.line_open

core.outlive_pipes()

---@class phub.luv.loop
local loop = {}

-- ---- The loop ----------------------------------------------------------------------------------

local asleep, waker, later = false, nil, {}
local busy = {} ---@type phub.luv.owner[]  those whose callbacks wait until others have had their turn

local function let_run()
  if not busy[1] then return end
  process.yield()
  local due = busy
  busy = {}
  for _, owner in ipairs(due) do
    owner.is_busy = not owner.ended and run_line(owner.line)
    if owner.is_busy then busy[#busy + 1] = owner end
  end
end

local run = core.on_main(uv.run) -- callbacks of luv take and leave values on the stack of the main thread

local function drive()
  while true do
    waker:ref() -- libuv looks at no descriptor, the waker's neither, while nothing is referenced
    turn_loop(run)
    let_run()
    for i = 1, #later do
      later[i]()
      later[i] = nil
    end
    local ms = uv.backend_timeout()
    waker:unref()
    if ms == 0 then
      process.yield()
    elseif not busy[1] then
      asleep = true
      process.wait_fd(uv.backend_fd(), "r", ms < 0 and math.huge or ms)
      asleep = false
    end
  end
end

-- When Lua's state closes, luv frees its handles, and then calls back for the requests that this has cancelled. The guard is
-- newer than the waker, so it is finalized before that one.
local guard ---@type { is_closed: boolean }?
local Guard = { __gc = function(self) self.is_closed = true end }

--- Is Lua's state closing? Then no handle may be used, and no process runs any more.
---@return boolean
function loop.is_closed() return guard ~= nil and guard.is_closed end

--- Something new may have to be watched or timed.
function loop.stir()
  if not waker then
    waker = uv.new_async(function() end)
    waker:unref()
    guard = setmetatable({ is_closed = false }, Guard)
    process.spawn(drive)
  elseif asleep and not loop.is_closed() then
    waker:send() -- only the first one costs a system call
  end
end

--- Calls fn when the callbacks that are due now have run, or wait. For callbacks of luv.
---@param fn function
function loop.after_callbacks(fn) later[#later + 1] = fn end

-- ---- Closing -----------------------------------------------------------------------------------

-- luv crashes when Lua's state closes before luv's loop has finished closing a handle. Finalizers run from the newest object
-- to the oldest. So the one of `last_turn`, which is newer than all closing handles, turns the loop in time.
local last_turn ---@type table?
local is_newest = false
local LastTurn = { __gc = function() uv.run "nowait" end }

--- A handle was made.
function loop.made() is_newest = false end

--- A handle is about to be closed.
function loop.closes()
  if is_newest then return end
  if last_turn then setmetatable(last_turn, nil) end
  last_turn, is_newest = setmetatable({}, LastTurn), true
end

--- A handle has been closed, so its next event never comes.
---@param handle table
function loop.forget(handle)
  local state = handle.state
  state.owner.handles[handle] = nil
  if not state.awaited then return end
  for done in pairs(state.awaited) do done:resolve(false) end
end

--- Closes a handle whose process has ended.
---@param handle table
function loop.close(handle)
  loop.closes()
  if not handle.raw:is_closing() then handle.raw:close() end
  loop.forget(handle)
end

-- ---- What a process has begun ------------------------------------------------------------------

---@class phub.luv.owner
---@field handles table<table, boolean>  not closed
---@field line userdata  of its callbacks
---@field changed phub.future.object?  of those that wait in `run`
---@field found? table  an active handle
---@field stopped boolean  `stop` was called
---@field mode? string  of the `run` that it is in
---@field is_busy boolean  it is in `busy`
---@field ended boolean  its process has

local owners = {} ---@type table<phub.pid, phub.luv.owner>
local janitor

-- Closes the handles of processes that have ended. libuv would never reap the program of a closed handle, so that one
-- stays open until its program exits.
local function clean()
  while true do
    local msg = process.receive()
    if msg[1] ~= "DOWN" then
      process.monitor(msg)
    else
      local owner = owners[msg[3]]
      owners[msg[3]] = nil
      if owner then owner.ended = true end
      for handle in pairs(owner and owner.handles or {}) do
        local has_program = handle.raw.get_pid and handle.raw:is_active()
        if has_program then handle.raw:unref() else loop.close(handle) end
      end
      loop.stir()
    end
  end
end

--- The record of the caller's process.
---@return phub.luv.owner
function loop.own()
  local pid = process.self()
  local owner = owners[pid]
  if not owner then
    owner = { handles = {}, stopped = false, is_busy = false, ended = false }
    local function look() loop.changes(owner) end
    owner.line = core.new_line(function()
      if owner.is_busy then return end
      owner.is_busy = true
      busy[#busy + 1] = owner
      loop.stir()
    end, function()
      if asleep then look() else loop.after_callbacks(look) end
    end)
    owners[pid] = owner
    janitor = janitor or process.spawn(clean)
    process.send(janitor, pid)
  end
  return owner
end

local function is_active(owner, handle)
  if not owner.handles[handle] then return false end
  return (handle.raw:is_active() or handle.state.is_paused) and handle.raw:has_ref()
end

--- Is there something that `run` waits for? Mostly it is the handle that was found last time.
---@param owner phub.luv.owner
---@return boolean
function loop.is_alive(owner)
  if line_open(owner.line) > 0 or owner.found and is_active(owner, owner.found) then return true end
  for handle in pairs(owner.handles) do
    if is_active(owner, handle) then
      owner.found = handle
      return true
    end
  end
  return false
end

--- Something has happened: those that wait in `run` look again, if that may matter to them.
---@param owner phub.luv.owner
function loop.changes(owner)
  local waiting = owner.changed
  if not waiting then return end
  if owner.mode ~= "once" and not owner.stopped and loop.is_alive(owner) then return core.watch_line(owner.line) end
  owner.changed = nil
  waiting:resolve(true)
end

return loop
