-- The ways to read an actor, and its sleep and deletion.
local actor = require "phub.actor"
local isolation = require "spec.app.year.checks.isolation"
local phub = require "phub"
local process = require "phub.process"
local thresholds = require "spec.app.year.thresholds"

local FALLING_ASLEEP_MS = 2000

local function draw_account(random, settings) return { account = random:between(1, settings.accounts) } end

local function find_lengths(limit, timeout)
  local lengths, after = {}, nil
  repeat
    local page, err = actor "account".find { select = { "length" }, limit = limit, after = after, timeout = timeout }
    if not page then return nil, err end
    for _, row in ipairs(page) do lengths[tonumber(row.name)] = row.fields.length end
    after = page.next
  until not after
  return lengths
end

local function is_asleep(id) return phub.get_pid("actors", id) == nil end

-- Other events keep the accounts awake, so this check has a wallet of its own.
local function check_sleep(event)
  local id = "wallet:sleeper" .. event.number
  local payments = event:call(id, nil, "pay")
  event:sleep(2 * event.settings.sleep_after + FALLING_ASLEEP_MS)
  local is_awake = event:is_undisturbed() and not event:request(1, is_asleep, id)
  if is_awake and event:is_undisturbed() then event.life:fail("leak: %s does not sleep", id) end
  event:persist("the sleep of " .. id, function(node) return event:request(node, is_asleep, id) end)
  event:check(event:call(id, nil, "pay") > payments, "safety: %s has lost a payment in its sleep", id)
end

---@type year.entry[]
return {
  {
    name = "readers",
    has_only_actors = true,
    draw = draw_account,
    run = function(event, given) event.life.ledger:call(event, given.account, "read") end,
  },
  {
    name = "views",
    has_only_actors = true,
    draw = draw_account,
    run = function(event, given)
      event:persist("a view", function(node) return isolation.view(event, node, given.account) end)
    end,
  },
  {
    name = "finds",
    has_only_actors = true,
    draw = function(random) return { limit = random:pick { 2, 100 } } end,
    run = function(event, given)
      event:depend_on_accounts()
      local before
      local lengths = event:persist("a find", function(node)
        before = event.life.ledger:snapshot()
        return event:request(node, find_lengths, given.limit, 2 * event:call_timeout())
      end)
      event:in_parallel(event.settings.accounts, function(account)
        local length = lengths[account] or 0
        event:check(length >= #(before[account] or {}), "safety: a find has missed a write of account %d", account)
        if length <= #(event.life.ledger.logs[account] or {}) then return end
        local log = event.life.ledger:call(event, account, "read")
        event:check(length <= #log, "safety: a find has seen an uncommitted write of account %d", account)
      end)
    end,
  },
  {
    name = "sleeping",
    has_only_actors = true,
    configure = function(settings, random) settings.sleep_after = random:pick { 1000, 1000, 5000 } end,
    declare = function(app)
      function app.Account:pad(id, size)
        self.padding = ("p"):rep(size)
        return self:note(id)
      end
    end,
    draw = function(random, settings)
      return { account = random:between(1, settings.accounts), size = thresholds.size(random),
        ms = random:around { settings.sleep_after } }
    end,
    run = function(event, given)
      event.life.ledger:call(event, given.account, "pad", event.number .. ".1", given.size)
      event:sleep(given.ms)
      event.life.ledger:call(event, given.account, "pad", event.number .. ".2", given.size % 2048)
      check_sleep(event)
    end,
  },
  {
    name = "deleting",
    passes = 4,
    declare = function(app)
      local Cart = actor("cart", { rows = { items = {} }, reads = { "size" }, sleep_after = app.settings.sleep_after })
      function Cart:fill(id, ms)
        self.id = id
        actor.rows "items":append(id)
        actor.after(ms, "remind", id)
        actor.task("wait", id, ms)
        return self:size()
      end
      function Cart.tasks.wait(cart, id, ms)
        process.sleep(ms)
        assert(cart:remind(id))
      end
      function Cart:remind(id)
        if self.id ~= id then assert(app.Account(1):note(id .. " impossible: work of a deleted actor")) end
      end
      function Cart.close(_, id, account)
        assert(app.Account(account):note(id .. " begun"))
        app.Account(account, { cast = true }):note(id .. " ended")
        actor.delete()
      end
      function Cart.size() return actor.rows "items":count() end
    end,
    draw = function(random, settings)
      return { account = random:between(1, settings.accounts), delay = thresholds.delay(random, settings),
        ms = thresholds.delay(random, settings) }
    end,
    run = function(event, given)
      local cart = "cart:" .. event.number
      for round = 1, 2 do
        local id = event.number .. "." .. round
        local size = event:call(cart, "fill " .. id, "fill", id, given.delay)
        if not size then return end
        event:check(size == 1, "safety: the new %s has %d rows", cart, size)
        event:sleep(given.ms)
        if not event:call(cart, "close " .. id, "close", id, given.account) then return end
        event:await_change(given.ms)
        event:check(event:call(cart, nil, "size") == 0, "safety: the deleted %s is back", cart)
      end
    end,
  },
}
