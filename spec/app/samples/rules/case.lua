-- What the programs in this folder share. Each is named after a rule of replays, and has a backup of the same name.
--
-- A release that lacks the rule has written the backup, two seconds after a call of `begin` to case:1. The program then
-- is in a sleep, and reaches `finish` only if its run keeps the rules of that release. Do not change these files.
local actor = require "phub.actor"

local case = { MINUTE = 60000 }

local Log = actor("log", { state = { lines = {} } })

function Log:add(line) table.insert(self.lines, line) end

function Log:last() return self.lines[#self.lines] or "" end

--- An effect, which a replay has to repeat with an equal line.
function case.log(line) assert(Log(1):add(line)) end

function case.finish() case.log "finished" end

--- Begins a journal without an effect.
function case.read_time() require "phub.gen_server".step(os.time) end

--- Declares the type, whose method or task `run` is the case.
function case.declare(options)
  local Case = actor("case", options or {})
  function Case.begin()
    if Case.tasks.run then actor.task "run" else actor.after(1, "run") end
  end
  return Case
end

return case
