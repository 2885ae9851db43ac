-- Under strain, the final state has each acknowledged write once, its timer and its subscription, and stops end in time.
-- The only exceptions are the limits of "When a move fails" in doc/hubs/moving.md, and the log must name each.
local survival = {}

local DEFAULT_STOP_MS = 60000
local STOP_MARGIN_MS = 3000

--- The outages are too short for the limit of a minute of refusals.
local function check_loss(history, loss)
  local plan = history.plan
  local is_standby_refusal = plan.pace.has_outages and loss.reason:find "^its standby cannot take it over"
  if not (plan.stop_ms or is_standby_refusal) then history.fail("state-lost", loss, "%s", loss.reason) end
end

--- Follows the writers back from the last state.
---@return table<string, true>  the keys of the messages that have made it
local function find_writes(history)
  local writes, successor = {}, nil
  for i = #history.callback, 1, -1 do
    local callback = history.callback[i]
    local is_ancestor = not successor
      or (callback.instance == successor.writer and callback.version == successor.version - 1)
    if callback.ended and is_ancestor then
      local key = callback.message.key
      if writes[key] then history.fail("write-twice", callback, "%s", key) end
      if key then writes[key] = true end
      successor = callback
    end
  end
  return writes
end

local function has_handled_since_probe(history, op)
  return history.find(history.callback, function(callback)
    return callback.at >= history.probe[1].at and callback.message.op == op
  end) ~= nil
end

function survival.check_child(history)
  local final = history.final[1]
  if not final.result then return history.fail("no-answer", final, "the last call fails") end
  local writes = find_writes(history)
  for _, loss in ipairs(history.loss) do check_loss(history, loss) end
  if history.loss[1] then return end
  for _, sent in ipairs(history.sent) do
    local key = sent.message.key
    local is_acknowledged = sent.how == "call" and sent.result
    if is_acknowledged and not writes[key] then history.fail("write-lost", sent, "%s", key) end
  end
  if history.child.is_process then return end
  if not has_handled_since_probe(history, "timer") then history.fail("timer-lost", final, "it no longer fires") end
  if not has_handled_since_probe(history, "topic") then history.fail("subscription-lost", final, "nothing arrives") end
end

function survival.check_leaves(plan, leaves, fail)
  for _, leave in ipairs(leaves) do
    local ms = (leave.hub_stopped or leave.ended) - leave.at
    if ms > (plan.stop_ms or DEFAULT_STOP_MS) + STOP_MARGIN_MS then fail("stop-late", leave, "takes %.0f ms", ms) end
  end
end

return survival
