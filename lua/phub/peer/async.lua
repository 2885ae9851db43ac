-- node.async: a function of a module that runs on another node.
--
-- The requester, a worker on the caller's node, asks the other node for a guard, and then calls that guard with the job.
-- A requester has one guard, however often it asks. The guard runs the function as its own future.async, and ends with
-- the requester. The call and the guard's monitor detect a lost connection on both sides.
-- A command's hidden node may ask but not call, so it can run nothing.
local ask = require "phub.peer.ask"
local async = require "phub.internal.async"
local core = require "phub.core"
local senders = require "phub.internal.senders"

local remote = {}

---@class phub.peer.job
---@field module string
---@field name string
---@field arguments { n: integer, [integer]: any }
---@field is_repeatable boolean  a replay of the caller's callback would request it again
---@field caller? phub.pid  that is blocked by the job, for the search for deadlocks

local guards = {} ---@type table<phub.pid, phub.pid>  by requester

-- Removes a key from a table when it is closed.
local Entry = { __close = function(entry) entry.from[entry.key] = nil end }

---@param job phub.peer.job
---@return any
---@return any
local function perform(job)
  local fn, err = core.start_function(job.module, job.name)
  if not fn then return nil, err end
  core.once_intercept(job.is_repeatable)
  return fn(table.unpack(job.arguments, 1, job.arguments.n))
end

-- ---- On the function's node

---@param requester phub.pid
local function guard(requester)
  local _ <close> = setmetatable({ from = guards, key = requester }, Entry)
  local monitor = assert(core.monitor(requester))
  local call = core.receive()
  if call[1] ~= "$gen_call" then return end
  local future = async.start("node.async", function() return perform(call[3]) end)
  local job = future.job
  if job then
    async.observe(job) -- the requester's node logs what is lost
    core.async_serve(call[3].caller or requester, job.worker)
    local finished = assert(core.monitor(job.worker))
    local down = core.receive(function(message)
      return type(message) == "table" and (message[2] == monitor or message[2] == finished)
    end)
    if down[2] == monitor then return async.cancel(job) end
  end
  local value, err = future:await()
  core.server_reply(call[2], { value = value, err = err })
end

--- Answers the question "async".
---@param requester phub.pid
---@return phub.pid?
---@return phub.error?
function remote.find_guard(requester)
  if guards[requester] then return guards[requester] end
  local pid, err = core.spawn(guard, requester)
  guards[requester] = pid
  return pid, err
end

-- ---- On the caller's node

---@param node string
---@param job phub.peer.job
---@return any
---@return any
local function request(node, job)
  local pid, err = ask.until_answered(node, { "async", core.self() })
  if not pid then return nil, err end
  job.caller = core.async_principal()
  local outcome, problem = core.server_call(pid, job, math.huge)
  if not outcome then return nil, problem end
  return outcome.value, outcome.err
end

--- The outcome is copied, as that of another node is.
---@param job phub.peer.job
---@return any
---@return any
local function perform_here(job)
  local value, err = perform(job)
  local outcome, problem = core.copy(value == nil and { err = err } or { value = value }, "reply")
  if not outcome then return nil, problem end
  return outcome.value, outcome.err
end

---@param node string
---@param module string
---@param name string
---@param ... any
---@return phub.future.object
function remote.start(node, module, name, ...)
  senders.note_spawn()
  return async.start("node.async", function(...)
    local job = { module = module, name = name, arguments = table.pack(...) }
    job.is_repeatable = core.once_is_intercepted()
    if node == core.node_self() then return perform_here(job) end
    return request(node, job)
  end, ...)
end

local was_unawaited = false

--- A future.async that was never awaited counts as a process of its own, whose calls are waited for.
---@param job phub.async.job
---@return boolean
local function has_unawaited_call(job)
  local is_unawaited = async.is_given_up(job) or job.name == "node.async" and job.waiters == 0
  local call = is_unawaited and core.pending_call(job.worker)
  return call and call.node and call.node ~= core.node_self() or false
end

--- A leaving node polls this while calls are open. Once all of them are for functions that nobody awaits, these end.
--- That must hold twice in a row, since a process that has just got one result may go on to await the next.
function remote.end_unawaited()
  local unawaited = {}
  for _, job in pairs(async.jobs()) do
    if has_unawaited_call(job) then unawaited[#unawaited + 1] = job end
  end
  local is_unawaited = #unawaited >= core.node_calls()
  local is_due = is_unawaited and was_unawaited
  was_unawaited = is_unawaited and not is_due
  for _, job in ipairs(is_due and unawaited or {}) do
    if job.future.job then -- otherwise it has ended with an earlier one
      async.abort(job, core.error("noconnection", "this node has left the cluster"), "its node has left the cluster")
    end
  end
end

return remote
