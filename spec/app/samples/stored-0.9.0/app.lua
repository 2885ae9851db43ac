-- The program of the samples in this folder, which release 0.9.0 has written with write.lua: a directory, a dump of
-- PostgreSQL, a backup and an archive. Do not change these files.
local actor = require "phub.actor"
local json = require "phub.json"
local process = require "phub.process"

dofile "spec/app/samples/stored-0.8.0/app.lua"

local DAY = 24 * 3600 * 1000
local IS_BROKEN = os.getenv "SAMPLE_IS_BROKEN" ~= nil

local Notes = actor("notes", { state = { texts = {} }, reads = { "list" } })

function Notes:add(text) table.insert(self.texts, text) end

function Notes:list() return table.concat(self.texts, ", ") end

-- ---- Limits

local Stamps = actor.limit("stamps", { concurrent = 1 })
local Letters = actor.limit("letters", { rate = 1, per = DAY })
local Office = actor("office", {})

-- In the samples, the limiter of the stamps is idle.
function Office.stamp() return actor.step("stamp", function() return "stamped" end, { limit = Stamps }) end

function Office.post() actor.task "post" end

-- In the samples, the task waits for its second permit.
function Office.tasks.post()
  for n = 1, 2 do
    local letter = actor.step("send", function() return "letter " .. n end, { limit = Letters })
    assert(Notes "letters":add(letter))
  end
end

-- ---- Waits

local Request = actor("request", { reads = { "decision" } })

function Request.submit(_, days) actor.task("review", days) end

function Request:decide(verdict) self.verdict = verdict end

function Request:decision(prefix) return self.verdict and prefix .. self.verdict end

-- In the samples, the tasks of request:open and request:overdue wait. That of request:decided sleeps after its wait,
-- and its owner has changed the verdict since.
function Request.tasks.review(_, days)
  local notes = Notes(actor.name())
  assert(notes:add "submitted")
  local decision, err = actor.wait(days * DAY, "decision", "it is ")
  assert(notes:add "waited")
  if actor.name() == "decided" then process.sleep(DAY) end
  assert(notes:add(decision or err.code))
end

-- ---- Journals

local Bank = actor("bank", {})

function Bank.charge() return false, "declined" end

local Job = actor("job", { state = { log = {} }, rows = { entries = {} }, reads = { "get" } })

-- The outcome of each kind of work depends on a rule of replays in 0.9.0.
local WORK = {}

function WORK.steps(job)
  local first = actor.step("read", function() return IS_BROKEN and "recorded" or "repeated" end, { read_only = true })
  actor.step("write", function() job.second = IS_BROKEN and "assigned" or "repeated" end)
  return first .. " " .. job.second
end

function WORK.upvalue()
  local receipt = "unset"
  actor.step("pay", function() receipt = "set" end)
  return receipt
end

function WORK.alias(job)
  local log = job.log
  actor.step("label", function() table.insert(log, "labelled") end)
  table.insert(log, "shipped")
  return table.concat(job.log, " ")
end

function WORK.rows()
  local entries = actor.rows "entries"
  for n = 1, 101 do entries:put(n, n) end
  local count = #entries:list() .. " rows"
  assert(Notes "rows":add(count))
  return count
end

function WORK.reason()
  local is_paid, reason = Bank "main":charge()
  return ("%s %s"):format(is_paid, reason)
end

function WORK.null()
  local text = json.encode(json.decode '{"name":"ann","phone":null}')
  assert(Notes "null":add(text))
  return text
end

function WORK.addresses()
  local count = 0
  for _ in pairs { [{}] = true, [{}] = true } do count = count + actor.step("count", function() return 1 end) end
  return count .. " steps"
end

-- This job is suspended inside its step, whose keys in the two storages are in keys.txt.
function WORK.key()
  assert(Notes "key":add "began")
  return actor.step("send", function(key)
    assert(not IS_BROKEN, "the service has refused <" .. key .. ">")
    return key
  end)
end

-- In the samples, there is a job for each kind of work, and each is suspended.
function Job:run()
  local outcome = WORK[actor.name()](self)
  assert(Notes "jobs":add "worked")
  assert(not IS_BROKEN, "the job cannot end")
  self.outcome = outcome
end

function Job:get() return self.outcome end
