-- Each callback finds the state that the one before it has left, and only an overdue drain interrupts a callback.
local lineage = {}

local DEFAULT_DRAIN_MS = 60000
local GRACE_MS = 3000 -- for a callback, after the timeout of a drain

local function follows(callback, previous)
  if not previous then return callback.version == 0 end
  local has_its_state = callback.version == previous.version + 1 and callback.writer == previous.instance
  return has_its_state and callback.at >= previous.ended
end

local function has_outlasted_drain(history, callback, next_callback)
  if not history.child.durable or (callback.message.ms or 0) < GRACE_MS then return false end
  return history.find(history.drain, function(drain)
    local due = drain.at + (drain.timeout or DEFAULT_DRAIN_MS)
    local overlaps = due + GRACE_MS <= next_callback.at and callback.at <= (drain.ended or math.huge)
    return drain.node == callback.node and overlaps
  end) ~= nil
end

local function check_end(history, callback, next_callback)
  if callback.ended or not next_callback then return end
  if not history.child.traps and history:may_have_restarted(callback.at, next_callback.at) then return end
  if has_outlasted_drain(history, callback, next_callback) then return end
  history.fail("interrupted", callback, "a callback of %s never ends", callback.instance)
end

---@return boolean  true if the states form one chain
function lineage.check(history)
  local previous
  for i, callback in ipairs(history.callback) do
    if not follows(callback, previous) then
      history.fail(callback.version == 0 and "blank-state" or "lineage", callback, "%s finds version %d instead of %d",
        callback.instance, callback.version, previous and previous.version + 1 or 0)
      return false
    end
    check_end(history, callback, history.callback[i + 1])
    if callback.ended then previous = callback end
  end
  return true
end

return lineage
