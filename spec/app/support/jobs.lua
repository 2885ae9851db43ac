-- Actors whose methods hang or fail, for the specs of `phub abandon` and of the console.
local phub = require "phub"
local actor = phub.actor

local Job = actor("job", { state = { done = 0 }, history = 10, rows = { notes = {} } })

function Job:work(_, ms)
  actor.step("work", function() phub.process.sleep(ms) end)
  self.done = self.done + 1
end

function Job.spoil(_, label)
  assert(Job("ledger"):count())
  error("cannot do " .. label) -- the bug of spoil
end

function Job.order(_, label) Job("clerk", { cast = true }):reject(label) end

function Job.reject(_, label) error("no stock of " .. label) end -- the bug of reject

function Job.bill(_, label) Job("cashier", { cast = true }):bounce(label) end

function Job.bounce(_, label) error("no money for " .. label) end -- the bug of bounce

function Job:count()
  self.done = self.done + 1
  return self.done
end

function Job:spend()
  if self.done == 0 then return nil, "nothing_done" end
  return "spent"
end

function Job:keep(value)
  self.value = value
  actor.rows "notes":append(value)
  return { value, math.huge, 0 / 0, 3.0 }
end

local Sleeper = actor("sleeper", { sleep_after = 1000 })

function Sleeper:set(time)
  self.is_set = true
  actor.at(time, "ring")
end

function Sleeper.ring() end
