-- Passive code. Reads are calls that a layer above answers from a child's committed state, outside the child's mailbox,
-- as the readers of actors are. A read may be repeated at will, so its code must not act, and it needs neither
-- ticket nor receipt.
local contexts = require "phub.app.once.base.context"
local core = require "phub.app.core"
local values = require "phub.app.once.base.values"

local passive = {}

--- Returns the outcome of a call that is a read, false for any other call, and nil if the read has to be tried again.
--- To a caller's journal a read is an ordinary call, since a replay may run code in which it is no read.
---@alias phub.once.read_transport fun(id: string, body: string, timeout: number, sender: string, origin?: phub.once.origin): phub.once.outcome|false|nil

---@type table<string, phub.once.read_transport>  by hub
passive.transports = {}

---@param hub string
---@param transport phub.once.read_transport
function passive.set_transport(hub, transport) passive.transports[hub] = transport end

local Process = { __close = function(self)
  if core.alive(self.pid) then core.kill(self.pid, "kill") end
end }

--- The outcome of a read in which phub's own code has raised, for example because a record is damaged.
---@param err any
---@return phub.once.outcome
local function failure_of(err)
  local traceback = debug.traceback(nil, 2)
  core.log("error", ("a read has failed: %s\n%s"):format(core.text(err), traceback))
  local outcome = values.failure("exit", "the read has failed", { "error", values.portable(err), traceback })
  outcome.error.rolled_back, outcome.unchanged = true, true
  return outcome
end

--- Runs fn in the calling process, whose owner has to limit its time. Returns fn's outcome, or a failure if fn raises.
---@param fn fun(...): phub.once.outcome?
---@param ... any
---@return phub.once.outcome?
function passive.run(fn, ...) return (select(2, xpcall(fn, failure_of, ...))) end

--- Runs fn in a process of its own, which is killed after `timeout` ms or with the caller. Returns fn's outcome, a
--- failure if fn raises, or nil if there is no outcome in time.
---@param fn fun(): phub.once.outcome?
---@param timeout number
---@return phub.once.outcome?
function passive.perform(fn, timeout)
  local done, is_intercepted = core.future_new(), core.once_is_intercepted()
  core.once_intercept(false)
  local ok, pid = pcall(core.spawn_unheld, function() done:resolve { passive.run(fn) } end)
  core.once_intercept(is_intercepted)
  if not ok then error(pid, 0) end
  local _ <close> = setmetatable({ pid = assert(pid) }, Process)
  local result = done:await(timeout)
  return result and result[1]
end

-- Also after a kill: the owner's <close> variables run next, and a process that they spawn would inherit the interception.
local INTERCEPTION = setmetatable({}, { __close = function() core.once_intercept(false) end })

--- xpcall for a program's code inside one of these two. A call, a send or a request raises an error. `pairs`, `next` and
--- `table.sort` work as in a callback, so that the result does not depend on the node.
---@param reader table  the subject of the context
---@param fn fun(...): any
---@param handler function
---@param ... any
---@return boolean, any
function passive.call(reader, fn, handler, ...)
  local _ <close> = contexts.enter { kind = "reader", subject = reader }
  core.once_begin_reader()
  local _ <close> = INTERCEPTION
  core.once_intercept(true)
  local ok, result = xpcall(fn, handler, ...)
  return ok, result
end

local REFUSALS = {
  reader = "a reader cannot call, send or make a request: take the method out of the option reads",
  transaction = "the function of a transaction cannot call, send, sleep or make a request, because it may run " ..
    "repeatedly: do that before or after db:once",
}

--- Raises if the calling code is that of a read or of an SQL transaction.
function passive.check_may_act()
  local context = contexts.current()
  local refusal = context and REFUSALS[context.kind]
  if refusal then error(core.error("invalid_argument", refusal), 0) end
end

return passive
