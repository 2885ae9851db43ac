-- The life of idempotency keys: clients repeat a payment long after its reply.
local actor = require "phub.actor"
local availability = require "spec.app.year.checks.availability"
local thresholds = require "spec.app.year.thresholds"

local REPETITIONS, REPEATED_PAYMENTS = 3, 10
local REPLY_BYTES = 400000 -- of all payments of an event
local PAYMENTS = 6 -- with replies so large that they are sealed, and exceed each threshold for caches
local CACHE_MS = 30000

-- Doubtful time does not age a key, so expiry is demanded only beside nodes that are plainly down.
local function must_have_expired(event, paid_at)
  for subject in pairs(event.faults.active) do
    if math.type(subject) ~= "integer" then return false end
  end
  return event:punctual_since(paid_at) > 2 * event.settings.key_lifetime + event.PATIENCE
end

local function pay_repeatedly(event, given, wallet, key)
  local id, lifetime = "wallet:" .. wallet, event.settings.key_lifetime
  local function served_time() return event:now() - event.faults.outage_ms - (event.life.downtime[wallet] or 0) end
  event:await(function() return not event.faults.outage_began end)
  local began = event:now()
  local first = event:call(id, key, "pay", key, given.size)
  local paid_at = event:now()
  local sent_at = served_time() - (paid_at - began)
  for _ = 1, first and REPETITIONS or 0 do
    event:sleep(given.pause)
    if given.awaits_recovery then event:await(function() return event:must_serve() end) end
    local is_expired = must_have_expired(event, paid_at)
    local again = event:persist("a payment", function(node) return event:try(node, id, key, "pay", key, given.size) end)
    local is_whole = again:match "^%d+ (.*)$" == key .. ("r"):rep(given.size)
    event:check(is_whole, "safety: %s has got another reply from %s", key, id)
    if again ~= first then
      local age = math.floor(served_time() - sent_at)
      return event:check(age >= lifetime, "safety: %s has paid %s twice, at a key's age of %d ms", id, key, age)
    end
    if is_expired then event.life:fail("leak: the key %s of %s has not expired", key, id) end
  end
end

-- During a fault, the command only has to end.
local function list_stored(event)
  local output = event:command("ps", "--stored")
  if not event:is_undisturbed() then return end
  event:check(output.code == 0 and output.stdout:find "iB ", "progress: phub ps --stored says %s", output.text)
end

local function count_cached_bytes() return (require "phub.core".hub_caches "actors" or {}).bytes end

local function expect_cache(event, given)
  if event.settings.nodes < 3 then return end
  event:call("wallet:" .. given.wallet, event.number .. " seals", "pay")
  event:sleep(CACHE_MS)
  for _, node in ipairs(event.site:running()) do
    if event:request(node, count_cached_bytes) ~= 0 then return end
  end
  event:check(not event:is_undisturbed(), "progress: no node has a cache of wallet:%d", given.wallet)
end

---@type year.entry[]
return {
  {
    name = "late retries",
    has_only_actors = true,
    passes = 5,
    declare = function(app)
      local Wallet = actor("wallet", { state = { payments = 0 }, reads = { "count" },
        view = function(state) return state end, sleep_after = app.settings.sleep_after })
      function Wallet:count() return self.payments end
      function Wallet:pay(id, size)
        self.payments = self.payments + 1
        if not id then return self.payments end
        app.pass(id)
        return ("%d %s%s"):format(self.payments, id, ("r"):rep(size))
      end
    end,
    draw = function(random, settings)
      local lifetime = settings.key_lifetime
      local pause = random:around { lifetime // 6, lifetime // 4, lifetime // 3, lifetime, 2 * lifetime }
      return { pause = pause, awaits_recovery = not random:one_in(3), size = thresholds.size(random) }
    end,
    run = function(event, given)
      event:in_parallel(availability.WALLETS, function(wallet, key)
        pay_repeatedly(event:with_actor("wallet:" .. wallet), given, wallet, key)
      end)
    end,
  },
  {
    name = "sealed keys",
    has_only_actors = true,
    passes = 5,
    draw = function(random, settings)
      local payments = settings.segment_keys + 4
      return { wallet = random:between(1, availability.WALLETS), payments = payments,
        size = math.min(thresholds.size(random), REPLY_BYTES // payments),
        pause = random:around { 1000, settings.key_lifetime // 4, settings.key_lifetime } }
    end,
    run = function(event, given)
      local paying = event:with_actor("wallet:" .. given.wallet)
      event:in_parallel(given.payments, function(_, key)
        local is_repeated = event.random:between(1, given.payments) <= REPEATED_PAYMENTS
        if is_repeated then return pay_repeatedly(paying, given, given.wallet, key) end
        paying:call("wallet:" .. given.wallet, key, "pay", key, given.size)
      end)
      if event.settings.storage == "directories" then list_stored(event) end
    end,
  },
  {
    name = "standing caches",
    storage = "directories",
    has_only_actors = true,
    rarity = 3,
    draw = function(random) return { wallet = random:between(1, availability.WALLETS) } end,
    run = function(event, given)
      local id = "wallet:" .. given.wallet
      local paying = event:with_actor(id)
      event:in_parallel(PAYMENTS, function(_, key) paying:call(id, key, "pay", key, REPLY_BYTES // 20) end)
      expect_cache(paying, given)
    end,
  },
}
