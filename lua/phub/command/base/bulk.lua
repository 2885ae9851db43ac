-- What the commands share that act on many children: a confirmation, bounded concurrency with progress, and questions
-- that outlast the crash of a node.
local clusters = require "phub.command.base.clusters"
local core = require "phub.core"
local future = require "phub.future"
local link = require "phub.command.base.link"
local out = require "phub.command.base.print"

local bulk = {
  CONCURRENCY = 16,
  YES = { help = "do not ask for a confirmation" },
  TIMEOUT = { value = "SECONDS", help = "how long to try for each actor (default: 30)" },
  BAD_TIMEOUT = "--timeout: more than 0 and at most 1000 seconds expected",
}

local STDIN, STDERR = 0, 2
local PROGRESS_MS, RETRY_MS = 1000, 200
local OF_CLUSTER = { partitioned = true, not_alive = true, not_supported = true, storage_failed = true }
local TRANSIENT = { noconnection = true, node_receive_timeout = true, timeout = true, partitioned = true, busy = true,
  noproc = true, not_alive = true, storage_failed = true, again = true, exit = true }

---@param given table  the command line
---@return number?  ms; nil if --timeout is invalid
function bulk.timeout_of(given)
  local seconds = tonumber(given.timeout or 30)
  return seconds and seconds > 0 and seconds <= 1000 and seconds * 1000 or nil
end

--- Writes to standard error, which leaves standard output to the results.
---@param text string
function bulk.note(text) io.stderr:write(out.plain(text), "\n") end

---@param count integer
---@param noun string
---@return string
function bulk.counted(count, noun) return ("%d %s%s"):format(count, noun, count == 1 and "" or "s") end

--- Names the cluster, also with --yes.
---@param given table  the command line, after `keep_to_cluster`
---@param question string
---@return boolean
function bulk.confirm(given, question)
  local cluster = clusters.describe(given.cluster)
  if given.yes then
    bulk.note("in " .. cluster)
    return true
  end
  io.stderr:write(out.plain(("In %s: %s [y/N] "):format(cluster, question)))
  core.wait_fd(0, "r", math.huge) -- a blocking read would keep signals from ending the command
  local answer = io.stdin:read "l"
  local word = (answer or ""):lower():match "^%s*(%a*)%s*$"
  if word == "y" or word == "yes" then return true end
  if not answer then bulk.note "" end
  out.complain(answer and "nothing was changed" or "nothing was changed: there was no answer, and no --yes")
  return false
end

--- Returns a function that writes a formatted note, at most once a second.
---@return fun(format: string, ...: any)
function bulk.progress()
  local reports_at = core.now() + PROGRESS_MS
  return function(format, ...)
    if core.now() < reports_at then return end
    reports_at = core.now() + PROGRESS_MS
    bulk.note(format:format(...))
  end
end

--- Calls fn for the first `count` items of a source, until one call returns true.
---@param activity? string  for the progress
---@param count integer
---@param take fun(number: integer): any
---@param concurrency integer
---@param fn fun(item: any): boolean?
function bulk.stream(activity, count, take, concurrency, fn)
  local taken, done, is_stopped = 0, 0, false
  local report = bulk.progress()
  local function work()
    while taken < count and not is_stopped do
      taken = taken + 1
      if fn(take(taken)) then is_stopped = true end
      done = done + 1
      if activity and not is_stopped then report("%s: %d of %d", activity, done, count) end
    end
  end
  local workers = {}
  for i = 1, math.min(concurrency, count) do
    workers[i] = future.new()
    core.spawn(function() workers[i]:resolve { xpcall(work, debug.traceback) } end)
  end
  for _, worker in ipairs(workers) do assert(table.unpack((assert(worker:await(math.huge))))) end
end

--- The same for a list.
---@param activity? string
---@param items any[]
---@param concurrency integer
---@param fn fun(item: any): boolean?
function bulk.each(activity, items, concurrency, fn)
  bulk.stream(activity, #items, function(number) return items[number] end, concurrency, fn)
end

--- True while the command has no connection to a node.
---@return boolean
function bulk.is_disconnected() return core.node_list()[1] == nil end

--- True if every further request would fail as well, and as slowly.
---@param err phub.error
---@return boolean
function bulk.is_cluster_down(err)
  return bulk.is_disconnected() or OF_CLUSTER[err.code] or OF_CLUSTER[err.waiting] or false
end

--- Sets --at and `given.cluster`, so that `persist` never continues in another cluster than that of this node.
---@param given table
---@param node phub.command.link
---@return phub.error?
function bulk.keep_to_cluster(given, node)
  local cluster, err = link.identify(node)
  if not cluster then return err end
  link.pin(cluster)
  given.cluster = cluster
  given.at = link.fallbacks(cluster, given.at)
end

---@return boolean
function bulk.is_interactive() return core.is_terminal(STDIN) and core.is_terminal(STDERR) end

--- For a command that would destroy a state: asks in a terminal, and elsewhere needs --yes.
---@param given table
---@param node phub.command.link
---@param risk string
---@param question string
---@return boolean
function bulk.get_consent(given, node, risk, question)
  if given.yes then return true end
  local problem = not bulk.is_interactive() and risk .. ". Add --yes to go ahead" or bulk.keep_to_cluster(given, node)
  if not problem then return bulk.confirm(given, ("%s. %s"):format(risk, question)) end
  out.complain(tostring(problem) .. "; nothing was changed")
  return false
end

--- Repeats an attempt that is safe to repeat, for as long as it fails because of the cluster. If the command's own node
--- is gone, the next one of --at takes its place.
---@param given table
---@param ms number
---@param attempt fun(node: phub.command.link): any, phub.error?
---@return any
---@return phub.error?
function bulk.persist(given, ms, attempt)
  local deadline = core.now() + ms
  while true do
    local node, problem = link.open((assert(given.at, "bulk.keep_to_cluster comes first")))
    local result, err
    if node then result, err = attempt(node) else err = core.error("noconnection", problem) end
    if not err then return result end
    local is_final = not TRANSIENT[err.code] or err.rolled_back or err.suspended
    if is_final or core.now() >= deadline then return nil, err end
    core.sleep(RETRY_MS)
  end
end

return bulk
