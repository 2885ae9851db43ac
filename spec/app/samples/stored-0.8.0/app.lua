-- The program of the samples in this folder, which release 0.8.0 has written with write.lua: a directory, a dump of
-- PostgreSQL, a backup and an archive. Do not change these files.
local actor = require "phub.actor"

dofile "spec/app/samples/stored-0.7.0/app.lua"

local IS_BROKEN = os.getenv "SAMPLE_IS_BROKEN" ~= nil

local Inbox = actor "inbox"
local Route = actor("route", {})

-- In the samples, route:1 is suspended after four stops, in a loop over keys that are tables.
function Route:drive()
  local stops = {}
  for _, number in ipairs { 5, 2, 6, 1, 4, 3 } do stops[{ number = number }] = true end
  for stop in pairs(stops) do
    assert(not IS_BROKEN or stop.number ~= 2, "the road is closed")
    assert(Inbox "stops":add(stop.number))
  end
  self.has_arrived = true
end

function Route:get() return self.has_arrived end
