-- How instances end: not while they ask to stay, with their whole `terminate`, and before a cold successor starts.
local endings = {}

local DEFAULT_DEFER_MS = 600000
local DEFAULT_DRAIN_MS = 60000
local MIN_SHUTDOWN_MS = 20000 -- a last callback may have used the rest of `shutdown`

---@param first table  the instance's first callback that has asked to stay
local function may_be_replaced(history, first, staying, time)
  if history:was_leaving(staying.node, time) or history:may_have_restarted(staying.at, time) then return true end
  if time >= first.at + (history.plan.max_defer_time or DEFAULT_DEFER_MS) then return true end
  return history.find(history.drain, function(drain)
    return drain.node == staying.node and drain.at + (drain.timeout or DEFAULT_DRAIN_MS) <= time
  end) ~= nil
end

local function check_stays(history)
  local first_of, staying = {}, nil
  for _, callback in ipairs(history.callback) do
    local message = callback.message
    if staying and staying.instance ~= callback.instance then
      if not may_be_replaced(history, first_of[staying.instance], staying, callback.at) then
        history.fail("stay", staying, "%s is replaced by %s", staying.instance, callback.instance)
      end
      staying = nil
    end
    if message.op == "timer" and message.name == "release" then staying = nil end
    if message.op == "stay" then
      staying = callback
      first_of[callback.instance] = first_of[callback.instance] or callback
    end
  end
end

local function check_no_overlap(history, terminate)
  local plan = history.plan
  if not history.child.durable and (plan.hot_swap or plan.has_both_swaps) then return end
  local own = history.find(history.init, function(init) return init.instance == terminate.instance end)
  local ended = terminate.exited or terminate.at
  local other = history.find(history.init, function(init) return init.at > own.at and init.at < ended - 0.001 end)
  if other then history.fail("overlap", other, "%s starts before %s has ended", other.instance, terminate.instance) end
end

local function check_terminate(history, terminate)
  if terminate.version == 0 and terminate.at > history.callback[1].at then
    history.fail("terminate-blank", terminate, "%s has no state", terminate.instance)
  end
  local is_killed = terminate.exited and not terminate.ended
  local ms = is_killed and terminate.exited - terminate.at
  if is_killed and history.child.traps and ms < MIN_SHUTDOWN_MS then
    history.fail("terminate-cut", terminate, "%s is killed after %.0f ms", terminate.instance, ms)
  end
  check_no_overlap(history, terminate)
end

function endings.check(history)
  check_stays(history)
  local is_accounted_for = { [history.callback[#history.callback].instance] = true } -- it may still run
  for _, terminate in ipairs(history.terminate) do
    is_accounted_for[terminate.instance] = true
    check_terminate(history, terminate)
  end
  if not history.child.traps then return end
  local skipped = history.find(history.callback, function(callback) return not is_accounted_for[callback.instance] end)
  if skipped then history.fail("terminate-skipped", skipped, "%s ends without it", skipped.instance) end
end

return endings
