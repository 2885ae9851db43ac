-- Judges the place at which a dry replay has stopped.
local causes = require "phub.app.command.check.causes"
local core = require "phub.core"
local jobs = require "phub.app.actor.tasks.jobs"
local messages = require "phub.app.actor.base.messages"
local names = require "phub.app.command.check.names"
local once = require "phub.app.once"
local program = require "phub.internal.program"
local registry = require "phub.app.actor.base.registry"
local server = require "phub.app.actor.server"
local sources = require "phub.app.command.check.sources"

local verdicts = {}

local MIN_SHIFT_MS = 1000
local USE_MARKER = 'Keep the old code for the runs that have begun: if actor.changed "name" then NEW else OLD end.'

---@class phub.check.run  what a journal says before its replay
---@field id string  of the actor, or of the task's owner
---@field type string
---@field title string  such as "the task trial"
---@field place? string  of its function
---@field error? string  why it is suspended
---@field entries integer
---@field due? number  of the sleep that it is in

---@param id string
---@param job? phub.actor.job
---@param instance? phub.once.instance  nil for a child that has not started
---@return phub.check.run
function verdicts.describe(id, job, instance)
  local journal = instance and instance.journal
  local type_name = job and job.type or names.type_of(id)
  local def = registry.get(type_name)
  local run = { id = job and jobs.owner_id(job) or id, type = type_name, title = "the start", entries = 0 }
  run.place = def and def.place
  if not (instance and journal) then return run end
  if journal.unreadable and not journal.foreign then return run end
  local value = core.once_unpack(journal.head.message.body)
  local message = messages.is_valid(value) and value or server.timer_message(value) or { "?" }
  local fn = def and (job and jobs.function_of("task", def, job.name) or def.methods[message[1]])
  if fn then run.place = program.place_of(fn) end
  run.title = job and "the task " .. job.name or "the method " .. message[1]
  run.error = journal.head.error
  run.entries = #journal.entries
  if not instance.is_cancelled then run.due = once.due_time(journal) end
  return run
end

---@param run phub.check.run
---@param severity phub.check.severity
---@param kind string
---@param text string  follows the run's title
---@param advice string
---@return phub.check.finding
local function finding_for(run, severity, kind, text, advice)
  return {
    severity = severity, kind = kind, type = run.type, place = sources.place_in(program.place()) or run.place,
    text = run.title .. " " .. text, advice = advice,
  }
end

-- ---- Failures

---@param text string
---@return string
local function without_places(text) return (text:gsub("^[^\n]-:%d+: ", ""):gsub("%S+:%d+", "")) end

-- Any edit moves lines, and the advice in a divergence differs between releases.
---@param stored string?
---@param current string
---@return boolean
local function is_same_error(stored, current)
  if not stored then return false end
  local function essence(text) return without_places(text:match "the replay differs.-%. %u" or text) end
  return essence(stored) == essence(current)
end

---@param run phub.check.run
---@param failure phub.once.dry_failure
---@param cause string
---@param advice string
---@return phub.check.finding
local function failed(run, failure, cause, advice)
  local text = core.text(failure.reason)
  local finding
  if not failure.suspends then
    finding = finding_for(run, "warning", "fails", "would fail without effect if it is interrupted: " .. cause, advice)
  elseif is_same_error(run.error, text) then
    finding = finding_for(run, "note", "stays_suspended", "would stay suspended: " .. cause,
      "Fix the error, or run phub abandon. phub why shows the details.")
  else
    finding = finding_for(run, "error", "suspended", "would be suspended: " .. cause, advice)
  end
  finding.detail = text
  return finding
end

---@param old phub.once.entry?
---@param new phub.once.entry?
---@return string cause
---@return string advice
local function contrast(old, new)
  if not old then return "its sleeps differ from the journal", USE_MARKER end
  local recorded, current = causes.of_entry(old), causes.of_entry(new)
  if new and old.request and new.request and recorded == current then
    local part = old.request.url ~= new.request.url and "URL" or old.request.body ~= new.request.body and "body"
    return ("%s has another %s than in the journal"):format(recorded, part or "name"),
      "Check with the environment of production. " .. USE_MARKER
  end
  if recorded == current then
    return recorded .. " has another name or other arguments than in the journal", USE_MARKER
  end
  local advice = old.marker and "Keep the marker and its branch until these runs have ended." or USE_MARKER
  return ("the journal has %s where the code has %s"):format(recorded, current), advice
end

---@param run phub.check.run
---@param instance phub.once.instance
---@param difference phub.once.dry_divergence
---@return phub.check.finding
local function diverged(run, instance, difference)
  local suspends = instance.run.message.timer ~= nil or once.has_effect(instance)
  local failure = { reason = instance.run.divergence, suspends = suspends }
  if difference.has_other_draws then
    local cause = "it draws other random numbers before " .. causes.of_entry(difference.recorded)
    return failed(run, failure, cause, USE_MARKER)
  end
  return failed(run, failure, contrast(difference.recorded, difference.current))
end

---@param run phub.check.run
---@param failure phub.once.dry_failure
---@return phub.check.finding?
local function raised(run, failure)
  if failure.refusal and not failure.suspends then return nil end
  local err, traceback = failure.reason, nil
  if type(err) == "table" and err[1] == "error" then err, traceback = err[2], err[3] end
  local finding = failed(run, failure, causes.of_error(err), "Handle the data of the runs that have begun.")
  finding.place = causes.place_of(err, traceback) or run.place
  return finding
end

-- ---- Replays that go on

---@param run phub.check.run
---@param wait number  ms until the replay would act
---@return phub.check.finding?
local function shifted(run, wait)
  local is_asleep = run.due and run.due > core.wall()
  local shift = is_asleep and core.wall() + wait - run.due or 0
  local is_shifted = math.abs(shift) >= MIN_SHIFT_MS -- two endless sleeps differ by NaN
  if not is_shifted then return nil end
  local text = ("would wake %s than its sleep is due"):format(shift < 0 and "earlier" or "later")
  local finding = finding_for(run, "error", "shifted", text, USE_MARKER)
  finding.detail = ("by %.0f s"):format(math.abs(shift) / 1000)
  return finding
end

---@param run phub.check.run
---@param instance phub.once.instance
---@param stop phub.once.dry_stop
---@return phub.check.finding?
local function recovery(run, instance, stop)
  if not run.error then return nil end
  local had_diverged = run.error:find("the replay differs", 1, true)
  local repeats_failure = stop == "action" and not had_diverged and #instance.run.entries <= run.entries
  if repeats_failure then
    return finding_for(run, "note", "retries", "is suspended, and would repeat its last call or step",
      "It recovers if that succeeds. phub why shows the error.")
  end
  return finding_for(run, "note", "recovers", "is suspended, and would recover", "Deploy this code.")
end

--- Only for the process of the replay, whose stack has the place.
---@param run phub.check.run
---@param instance phub.once.instance
---@param stop phub.once.dry_stop
---@param detail any
---@return phub.check.finding?
---@return boolean is_complete  the replay has reached the end of the journal
function verdicts.judge(run, instance, stop, detail)
  if stop == "idle" then return nil, true end
  if stop == "divergence" then return diverged(run, instance, detail), false end
  if stop == "hold" then
    local cause, advice = detail:match "^(.*)%. (.*)$"
    return failed(run, { reason = detail, suspends = true }, cause, advice .. "."), false
  end
  if stop == "failure" then return raised(run, detail), false end
  local is_midway = stop == "spawn" and once.is_retracing()
  if is_midway then
    return finding_for(run, "unchecked", "spawns", "acts on a process, thread, file or socket before its journal ends",
      "Try the deploy in testing.cluster, with the option from."), false
  end
  local wait = stop == "sleep" and detail or 0
  return shifted(run, wait) or recovery(run, instance, stop), true
end

---@param run phub.check.run
---@return phub.check.finding
function verdicts.hanging(run)
  return finding_for(run, "error", "hangs", "does not get to the end of the stored data",
    "Look for an endless loop, or for a wait that is no call, step or process.sleep.")
end

return verdicts
