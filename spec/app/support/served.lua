-- The actors of the gateway's specs.
local phub = require "phub"
local actor = phub.actor

local Wallet = actor("wallet", {
  state = { balance = 0, changes = 0 },
  public = { deposit = "amount: integer", transfer = "to: string, amount: integer", close = "" },
  view = function(self, user) return { balance = self.balance, changes = self.changes, user = user and user.sub } end,
  allow = function(user, name, action) return user.sub == name or action == "deposit" end,
})

function Wallet:deposit(amount)
  self.balance, self.changes = self.balance + amount, self.changes + 1
  return self.balance
end

function Wallet:transfer(to, amount)
  if amount > self.balance then return nil, "no_funds", { missing = amount - self.balance } end
  self:deposit(-amount)
  assert(Wallet(to):deposit(amount))
end

function Wallet.close() actor.delete() end

function Wallet:private() self.balance = 0 end

local Probe = actor("probe", {
  state = { n = 0 },
  public = {
    echo = "value: any?", types = "s: string, i: integer, n: number, b: boolean?", who = "", set = "to: integer",
    fail = "", suspend = "", binary = "", refuse = "reason: string", block = "", release = "name: string",
    is_blocked = "name: string", text = "bytes: integer", peek = "value: any?",
  },
  reads = { "peek" },
  view = function(self)
    assert(self.n >= 0, "a confidential error")
    return { n = self.n, padding = self.n >= 1000 and ("x"):rep(self.n // 1000 << 20) or nil }
  end,
  allow = function(_, name) return assert(name ~= "raises", "a confidential error") and (name ~= "truthy" or 1) end,
})

local blocked = {} -- by name: true while `block` waits, and false once the actor is released

function Probe.echo(_, value) return value end
function Probe.peek(_, value) return value end
function Probe.types(_, s, i, _, b) return { s = s, i = math.type(i), b = b } end
function Probe.who() return { name = actor.name(), caller = actor.caller() } end
function Probe:set(n) self.n = n end
function Probe.binary() return "\xFF" end
function Probe.text(_, bytes) return ("x"):rep(bytes) end
function Probe.refuse(_, reason) return nil, reason end
function Probe.release(_, name) blocked[name] = false end
function Probe.is_blocked(_, name) return blocked[name] == true end

function Probe:fail()
  self.n = 99
  error "a confidential error"
end

function Probe:suspend()
  assert(Wallet(actor.name()):deposit(1))
  self:fail()
end

function Probe:block()
  local name = actor.name()
  self.n = self.n + 1
  actor.step("block", function()
    blocked[name] = blocked[name] ~= false
    while blocked[name] do phub.process.sleep(5) end
  end)
end

local renders = 0
local Stage = actor("stage", {
  public = { open = "", touch = "" },
  view = function()
    renders = renders + 1
    return renders
  end,
  allow = function() return true end,
})
function Stage.open() end
function Stage:touch() self.is_touched = true end

local Badge = actor("badge", {
  public = { open = "" },
  view = function(_, user) return { is_ann = user.sub == "ann" } end,
  allow = function() return true end,
})
function Badge.open() end

-- Each view is another one, and takes long to encode.
local ROWS = {}
for i = 1, 10000 do ROWS[i] = { id = i } end
local Heavy = actor("heavy", {
  public = { take = "value: integer", clock = "", heap = "" },
  view = function(_, user) return { rows = ROWS, clock = os.clock(), user = user and user.sub } end,
  allow = function() return true end,
})
function Heavy.take() end
function Heavy.clock() return os.clock() end

function Heavy.heap()
  collectgarbage()
  collectgarbage()
  return collectgarbage "count" * 1024
end

local Vault = actor("vault", { public = { open = "" } }) -- without `allow` and `view`
function Vault.open() end
