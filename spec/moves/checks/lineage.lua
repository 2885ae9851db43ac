-- Each callback finds the state that the one before it has left, and no move interrupts a callback.
local lineage = {}

local function follows(callback, previous)
  if not previous then return callback.version == 0 end
  local has_its_state = callback.version == previous.version + 1 and callback.writer == previous.instance
  return has_its_state and callback.at >= previous.ended
end

local function check_end(history, callback, next_callback)
  if callback.ended or not next_callback then return end
  if not history.child.traps and history:may_have_restarted(callback.at, next_callback.at) then return end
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
