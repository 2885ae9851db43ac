-- The actors of the section `latency`.
local actor = require "phub.actor"

local FAN_OUT = 20
local TO = "to: integer"

local Account = actor("account", { state = { n = 0 }, sleep_after = 3600000,
  public = { add = TO, call = TO, cast = TO, serial = TO, all = TO, map = TO } })
local Order = actor("order", { state = { is_paid = false }, sleep_after = 2000,
  public = { create = TO, place = TO, all = TO } })

local function add_in_turn(first, count)
  for name = first, first + count - 1 do assert(Account(name):add()) end
end

local function add_at_once(first, count)
  local calls = {}
  for i = 1, count do calls[i] = { Account(first + i - 1), "add" } end
  local _, errors = actor.all(calls)
  assert(not errors)
end

function Account:get() return self.n end

function Account:add()
  self.n = self.n + 1
  return self.n
end

function Account:call(to)
  self.n = self.n + 1
  add_in_turn(to, 1)
end

function Account:cast(to)
  self.n = self.n + 1
  Account(to, { cast = true }):add()
end

function Account:serial(first)
  add_in_turn(first, FAN_OUT)
  self.n = self.n + 1
end

function Account:all(first)
  add_at_once(first, FAN_OUT)
  self.n = self.n + 1
end

function Account.map(_, first) actor.task("gather", first) end

function Account.tasks.item(_, name) return Account(name):add() end

function Account.tasks.gather(owner, first)
  local names = {}
  for i = 1, FAN_OUT do names[i] = first + i - 1 end
  actor.map("item", names, { limit = FAN_OUT })
  owner:add()
end

function Order:create() self.is_paid = true end

function Order:place(first)
  add_in_turn(first, 2)
  self.is_paid = true
end

function Order:all(first)
  add_at_once(first, 2)
  self.is_paid = true
end
