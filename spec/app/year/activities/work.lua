-- Work that an account begins, and that ends later with `Account:finish`.
local thresholds = require "spec.app.year.thresholds"

local work = {}

local ROUNDING_MS = 20

---@param random phub.testing.random
---@param settings year.settings
function work.draw(random, settings)
  return { account = random:between(1, settings.accounts), ms = thresholds.delay(random, settings) }
end

--- Calls the method with the work's id and `given`. Returns that id, or nil if the outcome is unknown.
---@param event year.event
function work.begin(event, method, given)
  local id = tostring(event.number)
  return event.life.ledger:call(event, given.account, method, id, given) and id
end

--- Checks that the work ends, after `least` to `most` ms.
---@param event year.event
---@param id? string
function work.await_end(event, id, least, most)
  if not id then return end
  local service = event.life.service
  event:expect(("the end of %s (%s)"):format(id, event.entry.name), most, function() return service:has_done(id) end)
  local ended = service.effects[id].at
  local early = event.began + least - ended
  event:check(early < ROUNDING_MS or not event:has_right_clocks(ended), "safety: %s is %.0f ms early", id, early)
end

--- Waits until no deploy can suspend the work any more.
---@param event year.event
function work.await_final_code(event, ms)
  event.ended = event:now() + ms -- the rest is no meeting with other events
  event:await(function() return event.life.is_code_final end)
end

return work
