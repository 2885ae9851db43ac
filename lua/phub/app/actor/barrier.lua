-- Finds out when all nodes know the subscriptions that this node has made so far. Until then they publish past it.
--
-- A node learns of a subscription before any later message, so one round trip to each is enough. All subscribers share it.
local ask = require "phub.peer.ask"
local core = require "phub.core"
local events = require "phub.app.actor.events"

local barrier = {}

local ASK_MS = 60000 -- until the question is repeated, because a node that lacks memory may drop it
local RETRY_MS = 100
-- The last three are answers. After any other error, the node may not know the subscriptions yet.
local ENDS_WAIT = { noconnection = true, not_supported = true, exit = true, malformed = true }

---@class phub.actor.barrier
---@field is_passed boolean
---@field passed phub.future.object
---@field late phub.pid[]  get the message "wake" when it is passed

local upcoming ---@type phub.actor.barrier?
local asker    ---@type phub.pid?

---@param name string
---@return any  why the node has to be asked again; false if it has answered or is lost
local function ping(name)
  local ok, raised, err = pcall(ask.node, name, { events.PING }, ASK_MS)
  if not ok then return raised end
  return err and not ENDS_WAIT[err.code] and err or false
end

--- Asks the nodes that are not done yet, and raises an error if one has to be asked again. Unlike ask.all, this ends even
--- if a lack of memory ends one of its processes.
---@param is_done table<string, true>  by node
local function ping_all(is_done)
  local deadline, answers, pids, first_problem = core.now() + 2 * ASK_MS, {}, {}, nil
  local _ <close> = setmetatable({}, { __close = function()
    for _, pid in ipairs(pids) do core.kill(pid, "kill") end
  end })
  local names = {}
  for _, name in ipairs(core.node_list()) do names[#names + 1] = not is_done[name] and name or nil end
  for i, name in ipairs(names) do
    answers[i] = core.future_new()
    pids[i] = assert(core.spawn(function() answers[i]:resolve(ping(name)) end))
  end
  for i, name in ipairs(names) do
    local problem, timeout = answers[i]:await(math.max(deadline - core.now(), 0))
    problem = problem or timeout
    is_done[name], first_problem = not problem or nil, first_problem or problem
  end
  if first_problem then error(first_problem, 0) end
end

local function warn(problem)
  core.log("warn", "events are delayed for new watches and waits until all nodes answer: " .. tostring(problem))
end

--- Returns once every node has answered or is lost.
local function await_all()
  local is_done, has_warned = {}, false
  while true do
    local ok, problem = pcall(ping_all, is_done)
    if ok then return end
    has_warned = has_warned or pcall(warn, problem)
    pcall(core.sleep, RETRY_MS)
  end
end

local function ask_all()
  while upcoming do
    local round = upcoming
    upcoming = nil
    await_all()
    round.is_passed = true
    round.passed:resolve(true)
    for _, pid in ipairs(round.late) do core.send(pid, "wake") end
  end
  asker = nil
end

--- Waits for up to `ms`. If that is not enough, the calling process gets the message "wake" later.
---@param ms number
---@return phub.actor.barrier?  nil if it is passed
function barrier.await(ms)
  if not core.node_started() or not core.node_list()[1] then return nil end
  upcoming = upcoming or { is_passed = false, passed = core.future_new(), late = {} }
  local round = upcoming
  if not (asker and core.alive(asker)) then asker = assert(core.spawn(ask_all)) end
  round.passed:await(ms)
  if round.is_passed then return nil end
  table.insert(round.late, core.self())
  return round
end

return barrier
