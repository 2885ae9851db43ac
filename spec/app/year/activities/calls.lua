-- Calls from outside, and messages between actors.
local actor = require "phub.actor"

local DELIVERY_MS = 500

local function draw_burst(random, settings)
  return { account = random:between(1, settings.accounts), count = random:pick { 1, 2, 5 } }
end

-- Calls go only to higher accounts, so that they form no cycle.
local function draw_pair(random, settings)
  local from = random:between(1, settings.accounts - 1)
  return { from = from, to = random:between(from + 1, settings.accounts), count = random:pick { 1, 2, 5 } }
end

-- The books are balanced at the end of the life too, but a restore or a loss may excuse these messages by then.
local function send_messages(event, given, kinds)
  local ledger = event.life.ledger
  event:in_parallel(given.count, function(_, id) ledger:call(event, given.from, "transfer", id, given.to, kinds) end)
  local function list(account, preposition)
    local ids, pattern = {}, ("^<(%d%%.%%S+) %s "):format(event.number, preposition)
    for _, entry in ipairs(ledger:call(event, account, "read")) do ids[#ids + 1] = entry:match(pattern) end
    return table.concat(ids, " ")
  end
  event:sleep(DELIVERY_MS)
  event:poll(("the delivery of the messages of %d in their order"):format(event.number), function()
    return list(given.from, "to") == list(given.to, "from")
  end)
end

local NOT_RUN = { no_child = true, noproc = true, start_failed = true, busy = true, not_alive = true, ruined = true }

-- One attempt without a key, at a method that notes its id.
local function call_once(event, account, method, id, options)
  local ledger, nodes = event.life.ledger, event.site:running()
  if not nodes[1] then return nil end
  local log, err = ledger:observe(event, account, function()
    return event:try(event.random:pick(nodes), "account:" .. account, nil, method, id, options)
  end)
  if err and (NOT_RUN[err.code] or err.waiting or err.rolled_back) then ledger.denied["<" .. id .. ">"] = err end
  return log
end

---@type year.entry[]
return {
  {
    name = "keyed calls",
    has_only_actors = true,
    draw = draw_burst,
    run = function(event, given)
      event:in_parallel(given.count, function(_, id)
        local log = event.life.ledger:call(event, given.account, "note", id)
        event:check(not log or log[#log] == "<" .. id .. ">", "safety: %s has got another call's reply", id)
      end)
    end,
  },
  {
    name = "plain calls",
    has_only_actors = true,
    draw = draw_burst,
    run = function(event, given)
      event:in_parallel(given.count, function(_, id) call_once(event, given.account, "note", id) end)
    end,
  },
  {
    name = "calls between actors",
    has_only_actors = true,
    passes = 3,
    declare = function(app)
      function app.Account:transfer(id, to, kinds)
        for i, kind in ipairs(kinds) do
          self:note(("%s.%d to %d"):format(id, i, to))
          assert(app.Account(to, { cast = kind == "cast" }):note(("%s.%d from %s"):format(id, i, actor.name())))
        end
        return self.log
      end
    end,
    draw = draw_pair,
    run = function(event, given)
      send_messages(event, given, event.random:pick { { "call" }, { "call", "call" }, { "cast", "call", "cast" } })
    end,
  },
  {
    name = "casts",
    has_only_actors = true,
    passes = 3,
    draw = function(random, settings)
      local accounts = random:sample(2, settings.accounts)
      return { from = accounts[1], to = accounts[2], count = random:pick { 1, 2, 5 } }
    end,
    run = function(event, given) send_messages(event, given, event.random:pick { { "cast" }, { "cast", "cast" } }) end,
  },
  {
    name = "failing calls",
    has_only_actors = true,
    declare = function(app)
      function app.Account:stumble(id)
        self:note(id .. " impossible: the state of a failed method")
        actor.rows "papers":put(1, id)
        actor.after(0, "note", id .. " impossible: the timer of a failed method")
        app.Account(1, { cast = true }):note(id .. " impossible: the cast of a failed method")
        actor.emit("of a failed method", { id = id })
        error "stumbled"
      end
    end,
    draw = draw_burst,
    run = function(event, given)
      event:in_parallel(given.count, function(_, id)
        event:persist("a failing call", function(node)
          local _, err = event:try(node, "account:" .. given.account, id, "stumble", id)
          return err.rolled_back, err
        end)
      end)
    end,
  },
  {
    name = "steps",
    has_only_actors = true,
    passes = 3,
    aim_rarity = 1,
    declare = function(app)
      -- Each makes the step, and gives a function for the rest of the method, which finds the step's result.
      local function fetch(id) return app.send(id .. " receipt") and id end
      local styles = {
        result = function(_, id)
          local receipt = actor.step("receipt", function() return fetch(id) end)
          return function() return receipt end
        end,
        ["local"] = function(_, id)
          local receipt
          actor.step("receipt", function() receipt = fetch(id) end)
          return function() return receipt end
        end,
        ["local table"] = function(_, id)
          local order = { receipts = {} }
          actor.step("receipt", function() table.insert(order.receipts, fetch(id)) end)
          return function() return order.receipts[1] end
        end,
        ["changed field"] = function(self, id)
          self.receipts = {}
          local receipts = self.receipts
          actor.step("receipt", function() table.insert(receipts, fetch(id)) end)
          return function() return receipts == self.receipts and table.remove(receipts) end
        end,
        ["replaced field"] = function(self, id)
          self.receipts = {}
          local former = self.receipts
          actor.step("receipt", function() self.receipts = { fetch(id) } end)
          return function() return not former[1] and table.remove(self.receipts) end
        end,
      }

      function app.Account:charge(id, options)
        app.send(id, options)
        local find_receipt = styles[options and options.style or "result"](self, id)
        app.send(id .. " confirmation", { delay = 200 }) -- so that a fault finds the step done
        return self:note(find_receipt() or id .. " impossible: a replay has lost what a step has changed")
      end
    end,
    draw = function(random, settings)
      local account, failures = random:between(1, settings.accounts), random:pick { 0, 0, 1, 2 }
      return { account = account, failures = failures, has_key = random:one_in(2),
        ms = random:around { 2, 200, 200, 1000, 5000 },
        style = random:pick { "result", "local", "local table", "changed field", "replaced field" } }
    end,
    run = function(event, given)
      local id = tostring(event.number)
      local options = { failures = given.failures, delay = given.ms, style = given.style }
      local ledger, service = event.life.ledger, event.life.service
      local log
      if given.has_key then
        log = ledger:call(event, given.account, "charge", id, options)
      else
        log = call_once(event, given.account, "charge", id, options)
      end
      event:check(not log or service:has_done(id), "safety: %s has committed without its step", id)
      if not service.effects[id] then return end
      event:expect("the second step of " .. id, given.ms, function() return service:has_done(id .. " receipt") end)
      log = table.concat(ledger:call(event, given.account, "touch"))
      event:check(log:find("<" .. id .. ">", 1, true), "safety: %s has made its steps, and has not committed", id)
    end,
  },
}
