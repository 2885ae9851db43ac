-- Finds out when all nodes know the subscriptions that this node has made so far. Until then they publish past it.
--
-- A node learns of a subscription before any later message, so one round trip to each is enough. All feeds share it.
local ask = require "phub.peer.ask"
local core = require "phub.core"
local events = require "phub.actor.events"

local barrier = {}

local ASK_MS = 60000 -- the loss of a node ends the wait earlier
local RETRY_MS = 100
-- The last three are answers. Any other error means that the question was not sent.
local ENDS_WAIT = { noconnection = true, node_receive_timeout = true,
  not_supported = true, exit = true, malformed = true }

---@class phub.gateway.barrier
---@field is_passed boolean
---@field passed phub.future.object
---@field late phub.pid[]  get the message "wake" when it is passed

local upcoming ---@type phub.gateway.barrier?
local asker    ---@type phub.pid?

--- Repeats the question until the node has answered, is lost, or has used up its time.
---@param name string
local function ping(name)
  while true do
    local ok, _, err = pcall(ask.node, name, { events.PING }, ASK_MS)
    if ok and (not err or ENDS_WAIT[err.code]) then return end
    core.sleep(RETRY_MS)
  end
end

-- Unlike ask.all, this ends even if a lack of memory ends one of its processes: it then raises an error.
local function ping_all()
  local deadline, answers, pids = core.now() + 2 * ASK_MS, {}, {}
  local _ <close> = setmetatable({}, { __close = function()
    for _, pid in ipairs(pids) do core.kill(pid, "kill") end
  end })
  for i, name in ipairs(core.node_list()) do
    answers[i] = core.future_new()
    pids[i] = assert(core.spawn(function() answers[i]:resolve(pcall(ping, name)) end))
  end
  for _, answer in ipairs(answers) do assert(answer:await(math.max(deadline - core.now(), 0))) end
end

local function ask_all()
  while upcoming do
    local round = upcoming
    upcoming = nil
    while not pcall(ping_all) do pcall(core.sleep, RETRY_MS) end
    round.is_passed = true
    round.passed:resolve(true)
    for _, pid in ipairs(round.late) do core.send(pid, "wake") end
  end
  asker = nil
end

--- Waits for up to `ms`. If that is not enough, the calling process gets the message "wake" later.
---@param ms number
---@return phub.gateway.barrier?  nil if it is passed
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
