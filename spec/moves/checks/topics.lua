-- A subscriber gets each published message once and in order, and keeps its presence.
local topics = {}

local RESPONSE_MS = 1000
local RELAY_MS = 4000 -- a leaving node waits for 5 s in all, part of which may have passed

--- True for the exceptions in "Subscribers that move" of doc/api/topics.md that are about nodes.
---@param last table?  the last callback of the previous instance
local function may_miss(history, last, notice)
  if not last then return false end
  if notice.at - last.at <= RESPONSE_MS then return false end
  return history.find(history.leave, function(leave)
    local is_during_move = leave.ended > last.at and leave.at < notice.at
    local may_take_relay = history.child.durable and notice.at - last.at > RELAY_MS
    return is_during_move and (leave.node ~= last.node or may_take_relay)
  end) ~= nil
end

---@return table<string, integer> received  the last serial of each topic and publisher
---@return table<string, true> has_missed  by topic
local function check_arrivals(history)
  local received, has_missed = {}, {}
  local last_of_previous_instance
  -- An interrupted callback excuses a notice only before the next message of its topic, in whichever instance.
  local interruptions, interruptions_at_last_message = 0, {}
  for i, callback in ipairs(history.callback) do
    local message, before = callback.message, history.callback[i - 1]
    if before and before.instance ~= callback.instance then last_of_previous_instance = before end
    if before and not before.ended then interruptions = interruptions + 1 end
    if message.op == "topic_missed" then
      local follows_interruption = interruptions > (interruptions_at_last_message[message.topic] or 0)
      has_missed[message.topic] = true
      if not follows_interruption and not may_miss(history, last_of_previous_instance, callback) then
        history.fail("topic-missed", callback, "%s is told of a gap in %s", callback.instance, message.topic)
      end
    elseif message.op == "topic" then
      interruptions_at_last_message[message.topic] = interruptions
      local stream = message.topic .. " of " .. message.publisher
      local last = received[stream] or 0
      local has_gap = message.serial > last + 1 and not has_missed[message.topic]
      if has_gap or message.serial <= last then
        local rule = has_gap and "topic-lost" or "topic-order"
        history.fail(rule, callback, "%s: %d follows %d", stream, message.serial, last)
      end
      received[stream] = math.max(message.serial, last)
    end
  end
  return received, has_missed
end

local function check_presence(history, final)
  for _, topic in ipairs { "init_topic", "later_topics", "room" } do
    local listed, expected = final.infos[topic], final.result.infos[topic]
    if listed ~= expected then
      history.fail("presence", final, "the info in %s is %s instead of %s", topic, listed, expected)
    end
  end
end

function topics.check(history)
  local received, has_missed = check_arrivals(history)
  local final = history.final[1]
  for _, published in ipairs(history.published) do
    local stream = published.topic .. " of " .. published.node
    local expects_all = history.child[published.topic] and not has_missed[published.topic]
    if expects_all and (received[stream] or 0) < published.count then
      history.fail("topic-lost", final, "the end of %s is missing", stream)
    end
  end
  if final.result then check_presence(history, final) end
end

return topics
