-- For spec/app/bench/casts.lua.
local actor = require "phub.actor"
local phub = require "phub"

local casts = {}

local CALLERS = 100
local PATIENT = { timeout = 250000 }

local Ledger = actor("ledger", { state = { last = 0 } })
function Ledger:get() return self.last end
function Ledger:book(number) self.last = number == self.last + 1 and number or -1 end

local Shop = actor("shop", { state = { sold = 0 } })
function Shop:is_booked() return Ledger "main":get() == self.sold end -- the call waits for the casts
function Shop:sell(count)
  for _ = 1, count do
    self.sold = self.sold + 1
    Ledger("main", { cast = true }):book(self.sold)
  end
end

function casts.start(storage) actor.start { storage = storage, cluster_size = 3 } end

function casts.place(other_node)
  assert(Shop("main", { timeout = PATIENT.timeout, key = "first" }):is_booked())
  assert(phub.migrate_child("actors", "shop:main", phub.node.self()))
  assert(phub.migrate_child("actors", "ledger:main", other_node))
end

--- The seconds until so many casts have run, once and in order.
function casts.deliver(count, each)
  local shop, began, ends = Shop("main", PATIENT), phub.process.now(), {}
  for caller = 1, CALLERS do
    ends[caller] = phub.future.new()
    phub.process.spawn_link(function()
      for _ = 1, count // each // CALLERS do assert(shop:sell(each)) end
      ends[caller]:resolve(true)
    end)
  end
  assert(phub.future.all(ends))
  assert(shop:is_booked(), "a cast is lost, doubled or out of order")
  return (phub.process.now() - began) / 1000
end

return casts
