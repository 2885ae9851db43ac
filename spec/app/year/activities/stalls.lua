-- An account's node stalls: it runs methods and sends messages, but commits nothing. Meanwhile the account gets and sends
-- one message of each form, and then the node crashes. So whatever leaves before its commit is lost or doubled, and a
-- message whose outcome was not saved is sent again. Unlike an aimed crash, this does not depend on the timing.
--
-- Each form has its own peer, because the messages between two actors wait for each other.
local actor = require "phub.actor"
local core = require "phub.core"
local process = require "phub.process"
local restarts = require "spec.app.year.incidents.restarts"

local HEAD_START_MS, SLOW_METHOD_MS = 200, 400 -- the stall begins while the peers handle the early messages
local GAP_MS = 50 -- between two writes that must not be merged
local LAST_MS = restarts.STALL_MS - 2 * GAP_MS -- for a step, task or timer, which blocks the account until a commit
local WAITS, WAIT_MS, STEADY_MS = 5, 20000, 1000 -- for a cluster in which the account stays where it is

local INCOMING = { "call", "cast", "batch", "query" }
local EARLY = { "slow_cast", "slow_batch" } -- these are committed before the stall, and end during it

-- ---- On a node

local function declare_incoming(app, Peer)
  local forms = {
    call = function(account, id) return assert(app.Account(account):note(id)) end,
    cast = function(account, id) app.Account(account, { cast = true }):note(id) end,
    query = function(account) return assert(app.Account(account):query()) end,
  }
  function forms.batch(account, id)
    forms.cast(account, id .. " first")
    forms.cast(account, id)
  end

  -- Unlike `read`, this method runs in the actor's process.
  function app.Account:query() return self.log end

  function Peer.send(_, form, account) return forms[form](account, actor.name()) or true end
end

local function declare_outgoing(app, Peer)
  local forms = {
    cast = function(name) Peer(name, { cast = true }):receive() end,
    slow_cast = function(name) Peer(name, { cast = true }):receive(SLOW_METHOD_MS) end,
    timer = function(name) actor.after(HEAD_START_MS + LAST_MS, "dispatch", name, "cast") end,
    task = function(name) actor.task("deliver", name) end,
  }
  function forms.slow_batch(name)
    Peer(name, { cast = true }):open()
    Peer(name, { cast = true }):precede()
    forms.slow_cast(name)
  end

  function app.Account.tasks.deliver(_, name) assert(Peer(name):receive()) end

  function app.Account:dispatch(name, form)
    forms[form](name)
    return self.log
  end

  function Peer:open() self.is_open = true end

  function Peer:receive(ms)
    if ms then process.sleep(ms) end
    self.messages = self.messages + 1
  end

  -- Changes nothing, unless it is repeated after the next cast.
  function Peer:precede() self.messages = 2 * self.messages end

  function Peer:count() return self.messages end
end

local function declare(app)
  local Peer = actor("peer", { state = { messages = 0 }, sleep_after = app.settings.sleep_after })
  function app.Account.locate() return tonumber(core.node_self():match "%d+") end
  declare_incoming(app, Peer)
  declare_outgoing(app, Peer)
end

-- ---- In the test

local function name_of(event, direction, form) return ("%d.%s_%s"):format(event.number, direction, form) end

local function call_from_outside(event, account, node)
  local id, keyed = "account:" .. account, event.number .. ".keyed"
  local function call_with_key() return event:call(id, "note " .. keyed, "note", keyed) end
  local calls = {
    function() -- is not repeated, so each log that shows it is wrong after the crash
      if event.site.hosts[node].state ~= "stalled" then return nil end
      return event:try(node, id, nil, "note", event.number .. ".unkeyed")
    end,
    call_with_key,
    call_with_key, -- finds the key before its commit
    function() return event:call(id, nil, "query") end,
  }
  event:in_parallel(#calls, function(i)
    event.life.ledger:observe(event, account, function()
      event:sleep(i * GAP_MS)
      return calls[i]()
    end)
  end)
end

local function call_from_peer(event, account, form)
  local name = name_of(event, "in", form)
  local function send(key, sent_form) return event:call("peer:" .. name, key, "send", sent_form, account) end
  local function observe(...)
    local arguments = { ... }
    return event.life.ledger:observe(event, account, function() return send(table.unpack(arguments, 1, 2)) end)
  end
  event:sleep(2 * GAP_MS)
  if form == "call" or form == "query" then return observe("send", form) end
  if not send("send", form) then return end
  local log = table.concat(observe(nil, "query")) -- a call waits for the earlier casts
  event:check(log:find("<" .. name .. ">", 1, true), "safety: account %d has lost the cast %s", account, name)
end

-- Adds the peer to the list, unless the outcome is unknown.
local function dispatch(event, account, form, peers)
  local name = name_of(event, "out", form)
  if event.life.ledger:call(event, account, "dispatch", name, form) then table.insert(peers, "peer:" .. name) end
end

local function check_peer(event, id)
  event:poll("the message to " .. id, function() return event:call(id, nil, "count") > 0 end)
  event:sleep(restarts.STALL_MS) -- for a repetition
  local count = event:call(id, nil, "count")
  event:check(count == 1, "safety: %s has got its message %d times", id, count)
end

local function may_stall(event) return event:must_serve() and not event.faults.is_reserved end

local function await_steady_cluster(event)
  for _ = 1, WAITS do
    event:await(function() return may_stall(event) end, WAIT_MS)
    event:sleep(STEADY_MS)
    if may_stall(event) and event:steady_since(0) >= STEADY_MS then return end
  end
  event:skip()
end

local function stall_account(event, given, peers)
  local account = given.account
  local node = event:call("account:" .. account, nil, "locate")
  if event.faults.is_reserved or event.faults.active[node] then return end
  local parts = {
    function() restarts.interrupt(event, node, "stall", given.length) end,
    function() call_from_outside(event, account, node) end,
    function() event:in_parallel(#INCOMING, function(i) call_from_peer(event, account, INCOMING[i]) end) end,
    function()
      event:sleep(LAST_MS)
      if given.last == "task" then dispatch(event, account, "task", peers) end
      if given.last == "step" then event.life.ledger:call(event, account, "charge", event.number .. ".step") end
    end,
  }
  event:in_parallel(#parts, function(i) parts[i]() end)
end

local function run(event, given)
  local peers = {}
  await_steady_cluster(event)
  event:in_parallel(#EARLY, function(i) dispatch(event, given.account, EARLY[i], peers) end)
  if given.last == "timer" then dispatch(event, given.account, "timer", peers) end
  event:sleep(HEAD_START_MS)
  stall_account(event, given, peers)
  event:in_parallel(#peers, function(i) check_peer(event, peers[i]) end)
end

---@type year.entry[]
return {
  {
    name = "stalled commits",
    rarity = 1.5, -- so that both storages have it in 20 lives
    declare = declare,
    draw = function(random, settings)
      return { account = random:between(1, settings.accounts), length = random:around { 2, 1000 },
        last = random:pick { "step", "step", "task", "timer" } }
    end,
    run = run,
  },
}
