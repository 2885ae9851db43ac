-- The functions of `node.before_stop`. They run one at a time, each in a process of its own, the newest first.
local core = require "phub.core"
local program = require "phub.internal.program"

local before_stop = {}

local POLL_MS = 2
local LATE = "the functions of node.before_stop have not ended within %g ms: %s is killed, and %d will not run"

local functions = {} ---@type function[]  that have not begun
local runner ---@type phub.pid?  several stops may wait for it
local current ---@type phub.pid?  the process of the function that runs

---@param fn function
function before_stop.add(fn)
  table.insert(functions, fn)
  core.prepare_stop(true)
end

--- True if the caller is one of the functions.
---@return boolean
function before_stop.is_current() return core.self() == current end

---@param problem any
local function log_failure(problem)
  core.log("error", "a function of node.before_stop has failed: " .. core.text(problem))
end

---@param err any
---@return string
local function describe(err) return ("%s; %s"):format(core.text(err), debug.traceback("", 2):sub(2)) end

---@param fn function
---@param ms number
---@return boolean  false: the time is over, and its process was killed
local function call(fn, ms)
  local pid, ref = core.spawn_monitor(function()
    local ok, problem = xpcall(fn, describe)
    if not ok then log_failure(problem) end
  end)
  if not pid then
    log_failure(ref)
    return true
  end
  current = pid
  local function is_down(message) return type(message) == "table" and message[2] == ref end
  local down = core.receive(is_down, ms)
  if not down then core.kill(pid, "kill") end
  if down and down[4] ~= "normal" then log_failure(down[4]) end
  return down ~= nil
end

---@param timeout number
local function call_all(timeout)
  local deadline = core.now() + timeout
  while functions[1] do
    local fn = table.remove(functions)
    if not call(fn, math.max(deadline - core.now(), 0)) then
      local which = program.has_function(fn) and "the one at " .. program.place_of(fn) or "one"
      core.log("warn", LATE:format(timeout, which, #functions))
      functions = {}
    end
  end
end

--- Runs the functions that have not begun, and waits until all have ended.
---@param timeout number  ms for all of them together
function before_stop.run(timeout)
  local function is_running() return runner ~= nil and core.program_alive(runner) end
  if functions[1] and not is_running() then runner = core.spawn(call_all, timeout) end
  while is_running() do core.sleep(POLL_MS) end
  core.prepare_stop(false)
end

return before_stop
