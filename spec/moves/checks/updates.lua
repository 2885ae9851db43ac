-- The result of an update matches what has happened to the child. The other rules allow an update no more than a move.
local updates = {}

local function check_failure(history, update)
  local may_be_slow = not update.is_alone or update.trouble or history.child.stays
  local is_timeout = update.code == "timeout" and (update.edit == "broken" or may_be_slow)
  local has_rival = update.code == "busy" and history.update[2]
  local is_stopped = update.code == "no_child" and history.stop[1]
  if not (is_timeout or has_rival or is_stopped) then
    history.fail("update-result", update, "fails with %s", update.code)
  end
  if is_timeout and not may_be_slow and not update.restored then
    history.fail("update-undone", update, "the child is not restored")
  end
end

local function check_success(history, update)
  if update.result.changed + update.result.unchanged == 0 then
    if not history.stop[1] then history.fail("update-result", update, "its selector misses the child") end
    return
  end
  if update.edit == "broken" and update.result.changed > 0 then -- else another update has broken it before
    history.fail("update-result", update, "succeeds with a spec that cannot start")
  end
  local has_started = history.find(history.init, function(init) return init.revision == update.revision end)
  if update.edit == "spec" and not has_started then
    history.fail("update-result", update, "succeeds without a start of the new spec")
  end
end

--- The child has the revision of the update that has succeeded last, and its last instance runs by that spec.
local function check_final(history, final)
  local last = {}
  for _, update in ipairs(history.update) do
    local other = last[update.edit]
    if update.result and (not other or update.ended > other.ended) then last[update.edit] = update end
  end
  local revision = last.spec and last.spec.revision
  if final.spec.start[3][2] ~= revision or final.result.revision ~= revision then
    history.fail("update-lost", final, "has revision %s, and runs %s instead of %s", final.spec.start[3][2],
      final.result.revision, revision)
  end
  if final.metadata.revision ~= (last.metadata and last.metadata.revision) then
    history.fail("update-lost", final, "has the metadata of revision %s", final.metadata.revision)
  end
end

function updates.check_child(history)
  for _, update in ipairs(history.update) do
    if update.result then check_success(history, update) else check_failure(history, update) end
  end
  local final = history.final[1]
  if history.update[1] and final.result then check_final(history, final) end
end

return updates
