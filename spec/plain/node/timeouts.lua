-- Judges callback_timeout: no callback outlasts its limit, and none is ended before it.
local calls = require "spec.plain.node.calls"
local program = require "spec.plain.node.program"
local report = require "spec.plain.report"

local process = require "phub".process

local timeouts = {}

local running = {} -- by pid: the callback under way, as { pid =, began =, limit = }
local last = {}    -- by pid: the callback before it, with its `ms`

-- A server is no child until its start function has returned. Its limit is then unknown, and nil.
local function find_limit()
  if program.plan.callback_timeout then return program.plan.callback_timeout end
  local child = process.info(process.self()).child
  for _, hub in ipairs(program.plan.hubs) do
    if child and child.hub == hub.id then return hub.options.callback_timeout or math.huge end
  end
end

-- The time starts again after a pause.
local function check_late(callback)
  local due = math.max(callback.began, calls.excused_until) + (callback.limit or math.huge)
  if process.now() <= due + program.plan.slack then return end
  report.fail("a callback of %s has outlasted its limit of %d ms", callback.pid, callback.limit)
end

local Callback = {}

function Callback:__close()
  check_late(self)
  self.ms = process.now() - self.began
  running[self.pid] = nil
  last[self.pid] = self
end

--- Wraps a callback of the program's servers.
function timeouts.watch(fn)
  return function(...)
    local pid = process.self()
    if running[pid] then return fn(...) end -- one callback calls another
    local callback <close> = setmetatable({ pid = pid, began = process.now(), limit = find_limit() }, Callback)
    running[pid] = callback
    local results = table.pack(fn(...))
    callback.has_returned = true
    return table.unpack(results, 1, results.n)
  end
end

--- For `terminate`. Between two callbacks, such a reason is that of the server's parent.
function timeouts.check_reason(reason)
  local limit = type(reason) == "table" and tonumber(tostring(reason[2]):match "callback_timeout of (%d+) ms")
  local callback = last[process.self()]
  if not limit or not callback or callback.has_returned then return end
  local is_right = callback.ms >= limit - 0.001 and limit == (callback.limit or limit)
  if not is_right then report.fail("a limit of %d ms has ended a callback after %f ms", limit, callback.ms) end
end

--- True if a callback_timeout is sure to end the running code.
function timeouts.is_limited()
  local callback = running[process.self()]
  return callback ~= nil and (callback.limit or math.huge) < math.huge
end

function timeouts.audit()
  for _, callback in pairs(running) do check_late(callback) end
end

return timeouts
