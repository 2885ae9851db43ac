-- Judges the notes of a run: no child disappears unasked, none comes back from its end, and none loses its state.
--
-- Only children whose ids are used once have notes: the jobs, and the kept children. An id begins with its hub's.
--
--   started ID    the start was acknowledged       listed ID     the first node's registry has it
--   stopping ID   somebody may have asked to stop  stopped ID    a stop was acknowledged
--   finished ID   it has ended for good by itself  restarting ID it may begin again with a fresh state
--   counts ID N   its state has become N           remains ID    it is registered after the recovery
--   leaving NODE  the node gets a signal           prepared NODE a function of before_stop has run there
--   replaced ID   a stop was acknowledged          greeting ID   a message with a spec has followed that stop
--   misread ID    the stopped child has read it    greeted ID    the next child has read it
--   recovered     all registries agree

local Ledger = {}
Ledger.__index = Ledger

---@param plan plain.plan
function Ledger.new(plan)
  local hubs = {}
  for _, hub in ipairs(plan.hubs) do hubs[hub.id] = hub end
  return setmetatable({ plan = plan, hubs = hubs, children = {}, leavers = {} }, Ledger)
end

-- The conditions under which the manual lets no state be lost.
local function keeps_states(plan, hub)
  local strategies = hub.strategies
  local always_runs = strategies.partition_tolerance.name == "divergence" and not hub.is_guided
  local distribution = strategies.distribution
  local may_answer_nowhere = distribution.name == "custom_distribution" and not distribution.options.only_raises
  if may_answer_nowhere then return false end
  return plan.is_gentle and hub.factor == 1 and always_runs and strategies.migration.options.handover
end

-- Replicas, and the two instances of a hot swap without handover, may each get an order to finish.
local function reads_orders_in_one_place(hub)
  local migration = hub.strategies.migration
  return hub.factor == 1 and (migration.name == "cold_swap" or migration.options.handover)
end

function Ledger:fail(format, ...) self.failure = self.failure or format:format(...) end

function Ledger:count(child, number)
  local expected = child.count + 1
  child.count = number
  child.counts_at_last = child.remains
  if number == expected or child.restarting or not keeps_states(self.plan, child.hub) then return end
  self:fail("a child has lost its state: %s counts %d instead of %d", child.id, number, expected)
end

function Ledger:add(fact, id, detail)
  if fact == "recovered" then
    self.has_recovered = true
  elseif fact == "leaving" or fact == "prepared" then
    self.leavers[id] = fact == "leaving" or nil
  else
    local child = self.children[id]
    if not child then
      child = { id = id, hub = self.hubs[id:match "^%a+"], count = 0, finishes = 0 }
      self.children[id] = child
      table.insert(self.children, child)
    end
    child[fact] = true
    if fact == "finished" then child.finishes = child.finishes + 1 end
    if fact == "counts" then self:count(child, tonumber(detail)) end
  end
end

-- Only a full outage without a storage may lose a child.
function Ledger:is_remembered(child)
  local is_stored = child.hub.storage == "always" or child.hub.storage == "database"
  return is_stored or (self.plan.has_anchor and child.listed)
end

function Ledger:check(child)
  local has_ended = child.stopping or child.finished
  if child.started and not has_ended and not child.remains and self:is_remembered(child) then
    self:fail("a child has disappeared unasked: %s", child.id)
  end
  if child.remains and child.id:find ":job" and not child.counts_at_last then
    self:fail("a registered child reads no messages: %s", child.id)
  end
  if not self.plan.is_gentle then return end -- the news of an end may die with its node
  if child.stopped and child.remains then self:fail("a stopped child runs again: %s", child.id) end
  if child.replaced and child.misread then self:fail("a message has overtaken a stop: %s", child.id) end
  local can_start = child.hub.strategies.distribution.name ~= "custom_distribution" -- which fails at random
  local is_greeting_due = child.replaced and child.greeting and can_start and keeps_states(self.plan, child.hub)
  if is_greeting_due and not child.greeted then self:fail("a message after a stop is lost: %s", child.id) end
  local has_run_twice = child.finishes > 1 and reads_orders_in_one_place(child.hub)
  if child.restarting then return end
  if child.finished and (child.remains or has_run_twice) then
    self:fail("a finished child runs again: %s", child.id)
  end
end

---@return string?
function Ledger:find_failure()
  for _, child in ipairs(self.has_recovered and self.children or {}) do self:check(child) end
  local leaver = next(self.leavers)
  if leaver then self:fail("%s has left without running a function of before_stop", leaver) end
  return self.failure
end

return Ledger
