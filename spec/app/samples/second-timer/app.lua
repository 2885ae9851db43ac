-- The program of backup.phub, which has a single timer beside a schedule of the same call. The backup was taken after a
-- call of `plan` to job:1. Do not change these files.
local actor = require "phub.actor"

local Job = actor("job", { state = { runs = {} }, reads = { "get" } })

function Job.plan()
  actor.every(3600000, "run", "report")
  actor.after(60000, "run", "report")
end

function Job:run(what) table.insert(self.runs, what) end

function Job:get() return self.runs end
