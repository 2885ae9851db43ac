-- node.async: a function of a module that runs on another node.
--
-- The requester, a worker on the caller's node, asks the other node for a guard, and then calls that guard with the job.
-- The question has no effect and can be repeated. The call and the guard's monitor detect a lost connection on both sides.
-- A command's hidden node may ask but not call, so it can run nothing.
local ask = require "phub.peer.ask"
local async = require "phub.internal.async"
local core = require "phub.core"

local remote = {}

local ASK_MS = 1000 -- a question is lost without notice when its link is reset

---@class phub.peer.job
---@field module string
---@field name string
---@field arguments { n: integer, [integer]: any }
---@field is_repeatable boolean  a replay of the caller's callback would request it again

---@param job phub.peer.job
---@return any
---@return any
local function perform(job)
  local fn, err = core.start_function(job.module, job.name)
  if not fn then return nil, err end
  core.once_intercept(job.is_repeatable)
  return fn(table.unpack(job.arguments, 1, job.arguments.n))
end

---@param requester phub.pid
local function guard(requester)
  local monitor = assert(core.monitor(requester))
  local message = core.receive()
  if message[1] ~= "$gen_call" then return end
  local outcome = async.guard(monitor, function() return perform(message[3]) end)
  if outcome then core.server_reply(message[2], outcome) end
end

--- Answers the question "async".
---@param requester phub.pid
---@return phub.pid?
---@return phub.error?
function remote.new_guard(requester) return core.spawn(guard, requester) end

---@param node string
---@return phub.pid?
---@return phub.error?
local function find_guard(node)
  if node == core.node_self() then return remote.new_guard(core.self()) end
  while true do
    local pid, err = ask.node(node, { "async", core.self() }, ASK_MS)
    if not err then return pid end
    if err.code ~= "node_receive_timeout" then return nil, err end
  end
end

---@param node string
---@param module string
---@param name string
---@param ... any
---@return phub.future.object
function remote.start(node, module, name, ...)
  return async.start("node.async", function(...)
    local job = { module = module, name = name, arguments = table.pack(...) }
    job.is_repeatable = core.once_is_intercepted()
    local pid, err = find_guard(node)
    if not pid then return nil, err end
    local outcome, problem = core.server_call(pid, job, math.huge)
    if not outcome then return nil, problem end
    return outcome.value, outcome.err
  end, ...)
end

return remote
