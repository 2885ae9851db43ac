-- A program for the specs of `phub tail`, histories and the metrics of actors.
local actor = require "phub.actor"
local gateway = require "phub.gateway"

local Account = actor("account", { state = { balance = 0 }, reads = { "get", "check" }, sleep_after = 1000,
  history = 1000, rows = { notes = {} },
  public = { add = "amount: integer", get = "", later = "ms: integer, amount: integer" },
  allow = function() return true end, view = function(self) return self.balance end })

function Account:add(amount)
  self.balance = self.balance + amount
  return self.balance
end

function Account:get() return self.balance end
function Account.check() error "a broken reader" end
function Account:set(field, value) self[field] = value end
function Account.refuse() return nil, "no_funds" end
function Account:insist() assert(self:refuse()) end
function Account.later(_, ms, amount) actor.after(ms, "add", amount) end
function Account.collect(_, amount) actor.task("fetch", amount) end
function Account.close() actor.delete() end
function Account.note(_, text) actor.rows "notes":append(text) end
function Account.idle() actor.task "rest" end
function Account.tasks.rest() require "phub.process".sleep(3600000) end
function Account.tasks.fetch(account, amount) return account:add(amount) end

function Account:fail()
  self.balance = -1
  error("as planned", 0)
end

function Account:hang()
  self.balance = -1
  actor.step("effect", function() end)
  error("after an effect", 0)
end

local Shop = actor("shop", { public = { bill = "name: string, amount: integer" }, allow = function() return true end })
function Shop.bill(_, name, amount) return Account(name):add(amount) end
function Shop.tip(_, name, amount) Account(name, { cast = true }):add(amount) end

gateway.route("POST /flood", function(request)
  for _ = 1, tonumber(request.body) do assert(Account "flooded":get()) end
  return { status = 200 }
end)

gateway.route("GET /observers", function() return { json = #require "phub.app.actor.observe.observers".list } end)

gateway.route("POST /hooks/{name}", function(request)
  return { status = 200, json = assert(Account(request.params.name):add(tonumber(request.body))) }
end)
