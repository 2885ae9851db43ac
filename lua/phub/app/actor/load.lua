-- Measures the queue for the CPU on each node of actors, so that a gateway can tell overload from other waits.
--
-- A node samples its runnable processes, from a gateway's question until the queue is gone. It counts the work that requests
-- cause: methods, readers, the handlers of routes, and their password hashes. Tasks and other processes are left out.
-- Delays are in the node's own CPU time, so a machine that stalls, or that runs other programs, adds nothing to them.
local ask = require "phub.peer.ask"
local core = require "phub.core"
local once = require "phub.app.once"
local registry = require "phub.app.actor.base.registry"
local scrypt = require "phub.app.crypto.scrypt"

local load = {}

local SAMPLE_MS, ASK_MS = 50, 200
local PERIOD_MS = 1000 -- a report has the peaks of this period and the previous one
local WANTED_MS = 3000 -- after a question, and the time for which an answer holds
local TURNS_OF_CALL = 4 -- reading the request, sending the call, the method, and the response
local ACTORS = "actors"

---@class phub.actor.queue
---@field delay number  ms that work spends in the queue
---@field processes number  that wait for the CPU; math.huge if every turn of every process is late
---@field messages number  that these are handling, or have in their mailboxes
---@field cpu_share number  of the time, for which the machine has run the node

---@alias phub.actor.queues table<any, phub.actor.queue>  by group: ACTORS, or a value of `load.groups`

---@class phub.actor.waiter
---@field since number  by `clock`
---@field last integer  the number of the last message that the process had received then

--- The handlers of routes, by pid. The work of each counts only for the requests of its own group.
---@type table<phub.pid, any>
load.groups = {}

local current, previous = {}, {} ---@type phub.actor.queues, phub.actor.queues
local waiters = {} ---@type table<phub.pid, phub.actor.waiter>
local clock = 0 -- ms of CPU time
local wanted_until, is_sampling = 0, false

-- ---- this node -----------------------------------------------------------------------------------

---@param a? phub.actor.queue
---@param b? phub.actor.queue
---@return phub.actor.queue?
local function peak_of(a, b)
  if not (a and b) then return a or b end
  return {
    delay = math.max(a.delay, b.delay),
    processes = math.max(a.processes, b.processes),
    messages = math.max(a.messages, b.messages),
    cpu_share = b.cpu_share,
  }
end

---@param pid phub.pid
---@return any  nil if the process does not work for a request
local function group_of(pid)
  local child = once.instance_of(pid)
  if child and registry.parse_id(child.id) then return ACTORS end
  local context = once.context(pid)
  if context and context.kind == "reader" then return ACTORS end
  return load.groups[pid]
end

--- A process waits from the first sample that finds it, until it has handled the messages that it had then.
---@param runnable table<phub.pid, { received: integer, unread: integer }>
---@return table<any, { ages: number[], messages: integer }>  by group
local function update_waiters(runnable)
  local groups, found = {}, {}
  for pid, mailbox in next, runnable do
    local name = group_of(pid)
    if name then
      local waiter = waiters[pid]
      if not waiter or mailbox.received - mailbox.unread > waiter.last then
        waiter = { since = clock, last = mailbox.received }
      end
      found[pid] = waiter
      local group = groups[name] or { ages = {}, messages = 0 }
      groups[name] = group
      group.ages[#group.ages + 1] = clock - waiter.since
      group.messages = group.messages + mailbox.unread + 1
    end
  end
  waiters = found
  return groups
end

---@param cpu_share number
local function sample_processes(cpu_share)
  local runnable = core.runnable()
  for _, pid in ipairs(scrypt.callers()) do runnable[pid] = runnable[pid] or { received = 0, unread = 0 } end
  for name, group in next, update_waiters(runnable) do
    local ages = group.ages
    if #ages > 1 then -- one busy actor is no overload
      table.sort(ages)
      local delay = 2 * ages[(#ages + 1) // 2] -- the median process is halfway through its wait
      local queue = { delay = delay, processes = #ages, messages = group.messages, cpu_share = cpu_share }
      current[name] = peak_of(current[name], queue)
    end
  end
end

--- Short work is gone before a second sample could find it. Its queue makes the samples late, and delays every request.
---@param lateness number  ms
---@param cpu_share number
local function sample_rounds(lateness, cpu_share)
  if lateness < SAMPLE_MS then return end
  local queue = { delay = TURNS_OF_CALL * lateness, processes = math.huge, messages = math.huge, cpu_share = cpu_share }
  current[ACTORS] = peak_of(current[ACTORS], queue)
end

local function sample_while_wanted()
  local time, cpu, turns = core.now(), core.cpu_time(), core.turn_time()
  local period_end, cpu_share = time + PERIOD_MS, 1
  while time < wanted_until or next(current) do
    core.sleep(SAMPLE_MS)
    local elapsed, spent = core.now() - time, core.cpu_time() - cpu
    time = time + elapsed
    cpu = cpu + spent
    spent = math.min(spent, elapsed) -- several threads may have run
    clock = clock + spent
    cpu_share = cpu_share + (spent / elapsed - cpu_share) * math.min(elapsed / PERIOD_MS, 1)
    if time >= period_end then
      previous, current = current, {}
      period_end = time + PERIOD_MS
    end
    sample_processes(cpu_share)
    local in_turns = core.turn_time() - turns -- one long pause is no queue
    turns = turns + in_turns
    sample_rounds(math.min(spent, in_turns) - SAMPLE_MS, cpu_share)
  end
end

local SAMPLING = setmetatable({}, { __close = function()
  is_sampling = false
  current, previous, waiters = {}, {}, {}
end })

local function run_sampler()
  local _ <close> = SAMPLING
  sample_while_wanted()
end

---@param group any
---@return phub.actor.queue?
local function report(group)
  wanted_until = core.now() + WANTED_MS
  is_sampling = is_sampling or core.spawn(run_sampler) ~= nil
  return peak_of(previous[group], current[group])
end

ask.handle("cpu_queue", function() return report(ACTORS) end)

-- ---- all nodes -----------------------------------------------------------------------------------

local answers = {} ---@type table<string, { queue: phub.actor.queue, expires: number }>  by node
local next_question = 0
local IS_SIMULATED = core.cpu_time() == nil

--- A node that does not answer, or that does not know the question, has no queue.
---@param node string
local function ask_node(node)
  local queue = ask.node(node, { "cpu_queue" }, WANTED_MS)
  answers[node] = queue and { queue = queue, expires = core.now() + WANTED_MS }
end

---@param sum? phub.actor.queue
---@param queue? phub.actor.queue
---@param min_delay number
---@return phub.actor.queue?
local function add(sum, queue, min_delay)
  if not queue or queue.delay < min_delay then return sum end
  if not sum then return queue end
  return {
    delay = math.max(sum.delay, queue.delay),
    processes = sum.processes + queue.processes,
    messages = sum.messages + queue.messages,
    cpu_share = math.min(sum.cpu_share, queue.cpu_share),
  }
end

--- The sum of the recent queues with at least this delay, or nil. Does not wait: the first calls only begin to measure.
---@param group any  whose processes count beside the actors
---@param min_delay number  ms
---@return phub.actor.queue?
function load.queue(group, min_delay)
  if IS_SIMULATED then return nil end
  local now = core.now()
  if now >= next_question then
    next_question = now + ASK_MS
    for _, node in ipairs(core.nodes(registry.HUB) or {}) do core.spawn(ask_node, node) end
  end
  local sum = add(add(nil, report(ACTORS), min_delay), report(group), min_delay)
  for node, answer in next, answers do
    if now < answer.expires then sum = add(sum, answer.queue, min_delay) else answers[node] = nil end
  end
  return sum
end

return load
