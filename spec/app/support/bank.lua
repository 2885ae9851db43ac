-- A bank for the specs of backups. Money is always on its way: in casts, in timers and in half-done methods.
-- luacheck: no self
local actor = require "phub.actor"
local core = require "phub.core"
local process = require "phub.process"

-- A slow node, whose snapshot is later than those of the others.
if os.getenv "BANK_SLOW_NODE" then
  local flush = core.backup_flush
  function core.backup_flush(hub)
    process.sleep(300)
    return flush(hub)
  end
end

local TRANSFER = "id: integer, from: string, to: string, amount: integer"

local Account = actor("account", {
  state = { balance = 1000 }, rows = { ledger = {}, filler = {} }, sleep_after = 1000,
  public = { pay = TRANSFER, pay_later = TRANSFER, audit = "", fill = "count: integer" },
})

-- Each change of the balance has a row.
function Account:book(id, amount)
  self.balance = self.balance + amount
  actor.rows "ledger":append { id = id, amount = amount }
  return self.balance
end

function Account:pay(id, _, to, amount)
  Account(to, { cast = true }):book(id, amount)
  return self:book(id, -amount)
end

function Account:pay_later(id, _, to, amount)
  actor.after(tonumber(os.getenv "BANK_DELAY") or id % 5 * 500, "send", id, to, amount)
  return self:book(id, -amount)
end

function Account:send(id, to, amount) Account(to, { cast = true }):book(id, amount) end

function Account:fill(count)
  for _ = 1, count do actor.rows "filler":append(("x"):rep(1000)) end
end

function Account:audit()
  local booked, from = 1000, 1
  repeat
    local rows, keys = actor.rows "ledger":list { from = from, first = 1000 }
    for _, row in ipairs(rows) do booked = booked + row.amount end
    from = keys[1] and keys[#keys] + 1
  until not from
  return { balance = self.balance, booked = booked, filler = actor.rows "filler":count() }
end

local Order = actor("order", { state = {}, public = { wire = TRANSFER } })

-- Stays half done while the file BANK_GATE exists, if its id is 0.
function Order:wire(id, from, to, amount)
  local balance = Account(from):book(id, -amount)
  actor.step("clear", function()
    while id == 0 and core.real_path(os.getenv "BANK_GATE" or "") do process.sleep(20) end
  end)
  Account(to):book(id, amount)
  actor.delete()
  return balance
end
