-- Makes a plain child durable, on the node that has used a durable spec for it. core/hub/host/conversion.h has the rules.
-- All who wait for one child share a process, which asks each node that has the child until its instance is durable.
local ask = require "phub.peer.ask"
local backoff = require "phub.internal.backoff"
local core = require "phub.core"
local future = require "phub.future"

local conversion = {}

local LIMIT_MS = 60000
local FAILURE = "child %s was started without durable = true, and cannot become durable: %s"
local LATE = "it has not run undisturbed, or too few nodes are there to save its state"
local PAUSES = backoff(1, 250)

-- The child may be on another node by the next try.
local PASSING = { noconnection = true, node_receive_timeout = true, timeout = true, not_alive = true }

---@type table<string, { outcome: phub.future.object, deadline: number }>  by the ids of hub and child
local under_way = {}

---@type table<string, true>  by the hub's id and the error's code
local logged = {}

---@param hub_id string
---@param id string
---@return string[]
local function holders(hub_id, id)
  local nodes = {}
  while true do
    local node = core.child_holder(hub_id, id, #nodes + 1)
    if not node then return nodes end
    nodes[#nodes + 1] = node
  end
end

--- One round of questions. False: it has to be repeated.
---@param hub_id string
---@param id string
---@param ms number
---@return boolean?, phub.error?
local function ask_holders(hub_id, id, ms)
  local answers, errors = ask.some(holders(hub_id, id), { "convert_here", hub_id, id, ms }, ms)
  for _, err in next, errors do
    if not PASSING[err.code] then return nil, err end
  end
  local nodes = holders(hub_id, id)
  for _, node in ipairs(nodes) do
    if answers[node] ~= true then return false end
  end
  return nodes[1] ~= nil and core.once_kind(hub_id, id) ~= "plain"
end

--- True once no instance is plain, which is also the case if the child has ended.
---@param hub_id string
---@param id string
---@param deadline number
---@return true?, phub.error?
local function convert(hub_id, id, deadline)
  local pause = PAUSES.first
  while core.is_alive(hub_id) and core.once_kind(hub_id, id) do
    local left = deadline - core.now()
    if left <= 0 then return nil, core.error("timeout", LATE) end
    local is_done, err = ask_holders(hub_id, id, left)
    if err then return nil, err end
    if is_done then
      core.child_trust_holders(hub_id, id)
      break
    end
    core.sleep(pause)
    pause = PAUSES:after(pause)
  end
  return true
end

--- The future gets true, or an error as its value: nobody may be waiting any more.
---@param hub_id string
---@param id string
---@return phub.future.object
local function begin(hub_id, id)
  local name = string.pack("s2", hub_id) .. id
  local earlier = under_way[name] -- its process may have been killed, or dropped with a failed commit of its spawner
  if earlier and core.now() < earlier.deadline then return earlier.outcome end
  local outcome, deadline = future.new(), core.now() + LIMIT_MS
  under_way[name] = { outcome = outcome, deadline = deadline }
  local function finish(err)
    under_way[name] = nil
    if err then err.message = FAILURE:format(id, err.message) end
    outcome:resolve(err or true)
  end
  local pid, problem = core.spawn(function()
    core.once_intercept(false)
    local ok, raised, err = pcall(convert, hub_id, id, deadline)
    finish(not ok and core.error("exit", core.text(raised)) or err)
  end)
  if not pid then finish(problem) end
  return outcome
end

--- Waits until the child is durable, or has ended.
---@param hub_id string
---@param id string
---@param ms number
---@return true?, phub.error?
function conversion.await(hub_id, id, ms)
  local result = begin(hub_id, id):await(ms)
  if result == true then return true end
  return nil, result or core.error("timeout", ("child %s has not become durable in time"):format(id))
end

--- For a start or a message that cannot wait. Logs the first failure of each kind in a hub.
---@param hub_id string
---@param id string
function conversion.in_background(hub_id, id)
  local outcome = begin(hub_id, id)
  core.spawn(function()
    local result = outcome:await(2 * LIMIT_MS) or true ---@type any
    if result == true or logged[hub_id .. " " .. result.code] then return end
    logged[hub_id .. " " .. result.code] = true
    core.log("error", ("hub %s: %s"):format(hub_id, result.message))
  end)
end

return conversion
