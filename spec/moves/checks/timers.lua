-- Timers fire once, not before they are due, and ahead of the messages that were sent clearly after that.
--
-- That is 100 ms after the due time, plus the state's time on the network.
local timers = {}

local ROUNDING_MS = 2
local TOLERANCE_MS = 100

--- A model of one timer. A periodic one skips the ticks that it has missed, so its due time is a range.
local function new_timer(at, ms, is_periodic)
  return ms and { set_at = at, earliest = at + ms, latest = at + ms, period = is_periodic and ms }
end

--- No node can count the time that a state spends on the network.
local function time_in_transit(history, from, to)
  local ms = 0
  for _, init in ipairs(history.init) do
    if init.at > from and init.at < to then ms = ms + 5 + 4 * history.plan.latency end
  end
  return ms
end

---@param since number  when the instance of the callback began to work
local function check_none_overdue(history, running, callback, sent_at, since)
  for name, timer in pairs(running) do
    local delay = sent_at - math.max(timer.latest, since)
    if delay > TOLERANCE_MS and delay - time_in_transit(history, timer.set_at, callback.at) > TOLERANCE_MS then
      history.fail("timer-late", callback, "%s was due at %.1f ms", name, timer.latest)
    end
  end
end

local function fire(history, running, callback)
  local name = callback.message.name
  local timer = running[name]
  if not timer then return history.fail("timer-twice", callback, "%s fires, but was not running", name) end
  if callback.at < timer.earliest - ROUNDING_MS then
    history.fail("timer-early", callback, "%s is due at %.1f ms", name, timer.earliest)
  end
  running[name] = timer.period and new_timer(callback.at, timer.period, true) or nil
  if timer.period then running[name].earliest = math.max(timer.earliest + timer.period, callback.at) end
end

local function apply(history, running, callback)
  local message = callback.message
  if message.op == "timer" then
    fire(history, running, callback)
  elseif message.op == "set_timer" or message.op == "stay" then
    running[message.name] = new_timer(callback.at, message.ms, message.every)
  elseif message.op == "cancel_timer" then
    if callback.was_running ~= (running[message.name] ~= nil) then
      history.fail("timer-cancel", callback, "cancel_timer is wrong about %s", message.name)
    end
    running[message.name] = nil
  end
end

function timers.check(history)
  local born, child = history.init[1].at, history.child
  local running = { first = new_timer(born, child.first_ms), tick = new_timer(born, child.tick_ms, true) }
  local sent_at, works_since = {}, {}
  for _, sent in ipairs(history.sent) do sent_at[sent.message.key] = sent.at end
  for _, callback in ipairs(history.callback) do
    works_since[callback.instance] = works_since[callback.instance] or callback.at
    local at = sent_at[callback.message.key]
    if at then check_none_overdue(history, running, callback, at, works_since[callback.instance]) end
    apply(history, running, callback)
  end
end

return timers
