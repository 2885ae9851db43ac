-- Messages by id arrive once and in their sender's order, and what the sender is told is true.
local messages = {}

---@return table<string, table> handled  the callback of each message, by its key
---@return table<string, table> approved  the callback that has sent each deferred reply
local function check_arrivals(history)
  local handled, approved, last_number = {}, {}, {}
  for _, callback in ipairs(history.callback) do
    local message = callback.message
    if message.approves then approved[message.approves] = callback end
    if message.key then
      local last = last_number[message.sender] or 0
      if handled[message.key] then history.fail("message-twice", callback, "%s", message.key) end
      if message.number < last then history.fail("message-order", callback, "%s follows #%d", message.key, last) end
      handled[message.key] = callback
      last_number[message.sender] = message.number
    end
  end
  return handled, approved
end

--- True if the manual allows this error for a message that the child has not seen.
local function may_be_refused(history, sent)
  if sent.code == "no_child" then return history.stop[1] ~= nil end
  if sent.message.is_from_child then return false end
  local may_not_know_child = sent.message.number == 1 -- its node has just started
  local is_leaving = history:was_leaving(sent.node, sent.ended)
  if is_leaving and (sent.code == "not_alive" or may_not_know_child) then return true end
  return may_not_know_child and sent.code == "timeout" and sent.how ~= "call"
end

local function check_error(history, sent, callback)
  if callback then
    local is_unanswered = not callback.ended or sent.message.op == "defer" -- see lineage.lua for the former
    if sent.code == "exit" and is_unanswered then return end
  elseif may_be_refused(history, sent) then
    return
  end
  history.fail("message-fails", sent, "%s %s fails with %s, and is %s", sent.how, sent.message.key, sent.code,
    callback and "handled" or "not handled")
end

local function check_success(history, sent, callback)
  local key = sent.message.key
  if sent.how ~= "call" then
    if not callback then history.fail("message-lost", sent, "%s %s", sent.how, key) end
  elseif not (callback and callback.ended and sent.result.key == key) then
    history.fail("false-reply", sent, "%s", key)
  end
end

function messages.check(history)
  local handled, approved = check_arrivals(history)
  for _, sent in ipairs(history.sent) do
    local key = sent.message.key
    if sent.code then
      check_error(history, sent, handled[key])
    elseif sent.result then
      check_success(history, sent, (sent.message.op == "defer" and approved or handled)[key])
    end
  end
end

return messages
