-- Makes the program's calls of phub. A call fails the run if it raises, is late, or gives a code that the manual lacks.
local codes = require "spec.plain.checks.codes"
local draw = require "spec.plain.draw"
local phub = require "phub"
local program = require "spec.plain.node.program"
local report = require "spec.plain.report"

local process = phub.process

local calls = {
  excused_until = 0, -- the end of the node's last pause
}

local pending = {} -- a set of { name =, due =, caller = } and { name =, due =, future = }
local Call = { __close = function(call) pending[call] = nil end }

local function is_late(call) return process.now() > math.max(call.due, calls.excused_until) + program.plan.slack end

local function report_late(call) report.fail("%s is late: due at %.0f in %s", call.name, call.due, call.caller) end

---@param name string  such as "gen_server.call" or "phub.drain"
---@param limit? number  the ms within which it must return, if the manual gives any
---@return any  its first result
function calls.make(name, limit, ...)
  local module, field = name:match "(.*)%.(.*)"
  local caller = process.self()
  local call <close> = setmetatable({ name = name, due = process.now() + (limit or math.huge), caller = caller }, Call)
  pending[call] = true
  local shown = table.pack(...)
  for i = 1, shown.n do shown[i] = report.brief(shown[i]) end
  report.call("%s %s(%s)", caller, name, table.concat(shown, ", "))
  local ok, value, err = xpcall((module == "phub" and phub or phub[module])[field], debug.traceback, ...)
  if not ok then
    if not codes.may_raise(tostring(value)) then report.fail("%s raises %s", name, value) end
    return nil
  end
  local code = value == nil and err ~= nil and tostring(type(err) == "table" and err.code or err)
  report.trace("%s %s -> %s", caller, name, code or report.brief(value))
  if code and not codes.may_return(name, code, err) then report.fail("%s gives %s", name, code) end
  if is_late(call) then report_late(call) end
  return value
end

--- The same, with a random timeout as the last argument.
function calls.timed(name, ...)
  local arguments = table.pack(...)
  local ms = draw.ms()
  arguments[arguments.n + 1] = ms
  return calls.make(name, ms, table.unpack(arguments, 1, arguments.n + 1))
end

--- A start or a stop with random limits. Its future must complete within `await_timeout`, even if nobody awaits it.
---@param options table  which become the last argument
function calls.request(name, options, ...)
  options.awaitable = draw.chance(0.8)
  options.timeout = draw.ms()
  options.await_timeout = draw.pick(100, 3000, 20000)
  local arguments = { ... }
  table.insert(arguments, options)
  local future = calls.make(name, nil, table.unpack(arguments))
  if not phub.future.is(future) then return end
  pending[{ name = "the future of " .. name, due = process.now() + options.await_timeout, future = future }] = true
  program.keep(program.futures, future)
  if draw.chance(0.5) then calls.make("future.await", options.await_timeout, future) end
end

-- These have no time limit, and random programs make them wait for each other.
local function may_deadlock(call) return call.name:find "^supervisor%..*child" or call.name == "gen_server.stop" end

--- Reports the calls that are overdue. At the end of a run, it also breaks the program's own deadlocks.
function calls.audit()
  for call in pairs(pending) do
    local is_over = call.future and call.future:is_done() or call.caller and not process.alive(call.caller)
    if is_over then
      pending[call] = nil
    elseif is_late(call) then
      pending[call] = nil
      report_late(call)
    elseif program.is_calm and may_deadlock(call) then
      process.kill(call.caller, "kill")
    end
  end
end

return calls
