-- The program of the samples in this folder, which release 0.7.0 has written: a directory, a dump of
-- PostgreSQL, a backup and an archive. Do not change these files.
local actor = require "phub.actor"

dofile "spec/app/samples/stored-0.6.0/app.lua"

local Inbox = actor "inbox"
local Tour = actor("tour", {})

-- In the samples, tour:1 is suspended, because the second of its calls has failed.
function Tour:book()
  local _, errors = actor.all { { Inbox "seats", "add", 1 }, { Inbox "rooms", "add", 11 } }
  assert(not errors, "the tour is not complete")
  self.is_booked = true
end

function Tour:get() return self.is_booked end
