-- Which children exist? A node's registry alone cannot say that, so operations ask the core:
-- see core/hub/durable/membership/certainty.c.
local core = require "phub.core"
local readiness = require "phub.hub.readiness"
local rows = require "phub.hub.rows"

local existence = {}

local POLL_MS, READ_MS = 50, 2000
local GAPS = {
  seeks_cluster = "has not reached its cluster yet",
  some = "does not reach enough members of the hub",
}

--- Waits until this node's registry lists the child, which need not be able to start. The error `no_child` is certain.
---@param hub phub.hub_or_id
---@param id string
---@param deadline number
---@return phub.error?
function existence.await(hub, id, deadline)
  if core.child_lookup(hub, id) then return nil end
  return (select(2, core.child_exists(hub, id, math.max(deadline - core.now(), POLL_MS))))
end

--- Repeats `check` until it returns no error, or one that is final. After the deadline, each error is final.
---@param deadline number
---@param check fun(): phub.error?, boolean?  the second result is true if waiting may help
---@return phub.error?
local function poll(deadline, check)
  local pause = 1
  while true do
    local err, may_pass = check()
    if not may_pass or core.now() >= deadline then return err end
    core.park({}, pause) -- a journal would record a sleep
    pause = math.min(2 * pause, POLL_MS)
  end
end

---@param problem string
---@return phub.error
---@return true may_pass
local function doubt(problem)
  local message = ("%s %s, and cannot tell which children exist"):format(core.node_self(), problem)
  return core.error("timeout", message), true
end

--- Fails on a node without a quorum, but gives a node that is starting the time to get one.
---@param hub phub.hub_or_id
---@param deadline number
---@return phub.error?
function existence.await_quorum(hub, deadline)
  return poll(deadline, function()
    if not core.is_partitioned(hub) then return nil end
    return core.error("partitioned", "the hub has no quorum here"), readiness.is_starting()
  end)
end

--- Waits until a new hub has learnt what the other nodes run, as its starts do.
---@param hub phub.hub_or_id
---@param deadline number
---@return phub.error?
function existence.await_meeting(hub, deadline)
  return poll(deadline, function()
    local has_met, err = core.hub_has_met(hub)
    if has_met == false then return doubt(GAPS.seeks_cluster) end
    return err
  end)
end

--- Waits until this node's registry lists all children. Not for a hub with a database.
---@param hub phub.hub_or_id
---@param deadline number
---@return phub.error?
function existence.await_all(hub, deadline)
  return poll(deadline, function()
    local coverage, err = core.hub_coverage(hub)
    if GAPS[coverage] then return doubt(GAPS[coverage]) end
    return err
  end)
end

--- Waits until this node's registry has every change that its members made before the call. A node that is cut off,
--- and has not noticed that yet, gets no further.
---@param hub phub.hub_or_id
---@param deadline number
---@return phub.error?
function existence.await_news(hub, deadline)
  local survey, err = core.survey(hub, math.max(deadline - core.now(), 0))
  if not survey then return err end
  local answers
  answers, err = survey:await(math.huge)
  for _, answer in ipairs(answers or {}) do
    if answer.error == "timeout" then return (doubt("gets no answer from " .. answer.node)) end
    if answer.error then return existence.await_news(hub, deadline) end -- others may have news of the lost member
  end
  return err
end

--- Waits until `node` is a member, or holds no children. Only for a hub with a database.
---@param hub phub.hub_or_id
---@param node string
---@param deadline number
---@return phub.error?
function existence.await_holder(hub, node, deadline)
  return poll(deadline, function()
    for _, member in ipairs(core.nodes(hub, { include_local = true }) or {}) do
      if member == node then return nil end
    end
    local has_session, err = rows.has_session(hub, node, math.max(deadline - core.now(), READ_MS))
    if has_session then return doubt("does not reach " .. node) end
    return err
  end)
end

--- Whose storage this node waits for.
---@param hub string
---@return string[]
function existence.missed(hub)
  local runs, names = core.hub_past(hub)
  return runs and names or {}
end

return existence
