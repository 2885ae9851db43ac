-- The program of backup.phub, whose journals have version 4. The backup was taken a few seconds after
-- `phub call diary:d open`. Do not change these files.
local actor = require "phub.actor"
local process = require "phub.process"

local MINUTE = 60000

local Diary = actor("diary", { state = { lines = {} } })

function Diary:open()
  actor.task "trial"
  self.booking = actor.task "booking"
  actor.after(1000, "withdraw")
end

function Diary:withdraw() actor.cancel_task(self.booking) end

function Diary:write(name, value) self.lines[name] = value end

function Diary:read() return self.lines end

-- In the sample, the task is in its last sleep, after merged sleeps, both forms of a marker, and a failed step.
function Diary.tasks.trial(diary)
  local began = actor.now()
  for _ = 1, 10 do process.sleep(50) end
  assert(diary:write("paused", actor.now() - began))
  local is_changed = actor.changed "open" and actor.changed("old", "settled")
  local _, failed_at = actor.step("mail", function() return nil, actor.now() end)
  process.sleep(10 * MINUTE)
  assert(diary:write("trial", { is_changed = is_changed, minutes = (actor.now() - failed_at + 1000) // MINUTE }))
end

-- In the sample, a cancel has interrupted the first sleep.
function Diary.tasks.booking()
  local began = actor.now()
  local _, err = pcall(process.sleep, math.huge)
  process.sleep(5 * MINUTE)
  assert(Diary("other"):write("booking", { code = err.code, minutes = (actor.now() - began) // MINUTE }))
end
