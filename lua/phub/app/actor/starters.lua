-- The functions of actor.on_start. Each runs in a process of its own whenever the hub of actors has started.
local backoff = require "phub.internal.backoff"
local core = require "phub.app.core"
local program = require "phub.internal.program"

local starters = {}

local POLL_MS = 100
local PAUSES = backoff(1000, 30000)

local functions = {} ---@type fun()[]
local current ---@type phub.hub?

local function is_running(hub) return hub == current and core.is_alive(hub) and not core.once_is_stopping(hub) end

local function takes_calls(hub)
  return not (core.is_partitioned(hub) or core.hub_is_joining(hub) or select(2, core.hub_database(hub)))
end

local function with_traceback(err) return debug.traceback(core.text(err), 2) end

local function run(hub, fn)
  local pause = PAUSES.first
  while true do
    while is_running(hub) and not takes_calls(hub) do core.sleep(POLL_MS) end
    if not is_running(hub) then return end
    local ok, err = xpcall(fn, with_traceback)
    if ok or not is_running(hub) then return end
    core.log("warn", ("%s: the function of actor.on_start has failed, and runs again in %d s: %s")
      :format(program.place_of(fn), pause // 1000, err))
    core.sleep(pause)
    pause = PAUSES:after(pause)
  end
end

local function spawn(hub, fn) assert(core.spawn_unheld(function() run(hub, fn) end)) end

---@param fn fun()
function starters.add(fn)
  functions[#functions + 1] = fn
  if current and is_running(current) then spawn(current, fn) end
end

--- The hub has started.
---@param hub phub.hub
function starters.begin(hub)
  current = hub
  for _, fn in ipairs(functions) do spawn(hub, fn) end
end

return starters
