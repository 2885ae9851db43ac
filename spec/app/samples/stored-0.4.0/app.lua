-- The program of the samples in this folder, which release 0.4.0 has written: a directory, a dump of PostgreSQL and a
-- backup. Each was taken a few seconds after `phub call club:chess open --key opening`. Do not change these files.
local actor = require "phub.actor"
local process = require "phub.process"

local DAY = 24 * 3600 * 1000

local Club = actor("club", { state = { counts = {} }, rows = { members = {} }, reads = { "report" } })

function Club:open()
  for i = 1, 300 do actor.rows "members":put(i, { name = "member " .. i }) end
  actor.every(DAY, "count", "interval")
  actor.every({ cron = "0 4 1 1 *", zone = "Europe/Berlin" }, "count", "cron")
  actor.after(DAY, "count", "timer")
  actor.task("trial", "short", DAY)
  self.long_trial = actor.task("trial", "long", 10000 * DAY)
  actor.task "survey"
  return self:count "opened"
end

function Club:count(name)
  self.counts[name] = (self.counts[name] or 0) + 1
  return self.counts[name]
end

function Club:end_long_trial() return actor.cancel_task(self.long_trial) end

function Club:report()
  local members = actor.rows "members"
  return { counts = self.counts, members = members:count(), last = members:get(300).name }
end

-- In the samples, each trial is in its third sleep, which is the second one after a call.
function Club.tasks.trial(club, name, ms)
  process.sleep(200)
  assert(club:count(name .. " began"))
  process.sleep(200)
  process.sleep(ms)
  assert(club:count(name .. " ended"))
end

-- In the samples, two items have ended, two sleep, and two have not begun.
function Club.tasks.survey(club)
  local squares = actor.map("ask", { 1, 2, 3, 4, 5, 6 }, { limit = 2 })
  assert(club:count(table.concat(squares, " ")))
end

function Club.tasks.ask(club, n)
  assert(club:count "asked")
  if n == 3 or n == 4 then process.sleep(DAY) end
  return n * n
end
