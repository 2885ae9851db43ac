-- Requests to outside services, as phub.http makes them, and their idempotency keys.
--
-- In a callback, a request is a step whose entry identifies the request, so that a replay cannot give its answer or its
-- key to another one. Inside a step, a request has no entry, and its key is derived from the step's.
local actions = require "phub.app.once.effects.actions"
local admissions = require "phub.app.once.effects.admission"
local core = require "phub.core"
local journal = require "phub.app.once.replay.journal"
local notes = require "phub.app.once.replay.notes"

local outside = {}

---@class phub.once.identity  what a journal holds of a request. None of the fields shows a secret
---@field summary string  the method and the host
---@field url string  a digest of the method and the URL
---@field path? string  a digest of the method, the host and the path, since 0.6.0
---@field body string  a digest of the body
---@field name? string  the program's name for a request that may vary
---@field place? string  the program's line
---@field is_unsent? true  no attempt has sent anything, and none is under way
---@field retry? phub.once.retry

---@class phub.once.answer  what a journal holds of a request's result
---@field interrupted? phub.error  taken from the run's interruption, which has ended the request

--- Where the calling code runs. "spawned" is a process that a callback has spawned, as each replay does again.
---@return "callback"|"step"|"spawned"|"elsewhere"
function outside.context()
  if not core.once_is_intercepted() then return "elsewhere" end
  local self = core.once_instance(core.self())
  if not self then return "spawned" end
  local run = self.exactly_once and self.run
  return not run and "elsewhere" or run.phase == "stepping" and "step" or "callback"
end

-- An entry that a replay has taken over stands for the new request from now on, and keeps its marks. Entries of 0.3.0
-- have no identity, and get none.
local function attempt(self, run, identity, send, options)
  local number = #run.entries
  local entry = run.entries[number]
  local recorded = entry.request
  if recorded and recorded ~= identity then
    identity.is_unsent = recorded.is_unsent
    identity.retry = recorded.retry
    entry.name, entry.request = identity.name or identity.summary, identity
    journal.update(self, run, number)
    actions.commit_journal(self, run)
  end
  local admission = admissions.new(self, run, options, recorded == identity)
  local result, err = send(entry.id, admission)
  admission:finish()
  if err and not admission.is_unsent then err.unsent = nil end -- an attempt before the crash may have been sent
  return result, err
end

--- Makes a request as a step of the running callback.
---@param identity phub.once.identity
---@param send fun(key: string, admission: phub.once.admission): phub.once.answer?, phub.error?  the error has the
---  field `unsent` if nothing was sent
---@param options phub.once.request_options
---@return any
---@return phub.error?
function outside.request(identity, send, options)
  local self = core.once_instance(core.self())
  local run = self.run
  local function fn() return attempt(self, run, identity, send, options) end
  local answer, err = actions.step(self, run, identity.name or identity.summary, fn, identity, options)
  if answer and answer.interrupted then run.interruption = nil end -- a run is interrupted once
  return answer, err
end

--- A step of the running callback that has options.
---@param name string
---@param fn fun(key: string): ...
---@param options phub.once.step_options
---@return any ...
function outside.step(name, fn, options)
  local self = core.once_instance(core.self())
  return actions.step(self, self.run, name, fn, nil, options)
end

--- Reads the callback's clock, which does not advance during the stream.
function outside.prepare_stream()
  local self = core.once_instance(core.self())
  self.run:check_outside_on_line "a request"
  notes.time()
end

--- Calls on_line as pcall does. The function counts as the callback's own code, and not as a part of the step.
---@param phase "receiving"|"rereading"
---@param on_line fun(line: string)
---@param line string
---@return boolean
---@return any
function outside.pass_line(phase, on_line, line)
  local run = core.once_instance(core.self()).run
  local former = run.phase
  run:enter(phase)
  local ok, err = pcall(on_line, line)
  run:enter(former)
  return ok, err
end

--- The key for a request inside a step. Identical requests share a key until one of them has been answered, so the
--- step's own retries are recognised as well as a repetition of the whole step. Services remember these keys across a
--- deploy, so the derivation must not change.
---@param identity phub.once.identity
---@return string key
---@return fun() count_answer
function outside.key_in_step(identity)
  local run = core.once_instance(core.self()).run
  local subject = identity.name and "n" .. identity.name or "d" .. identity.url .. identity.body
  local step_key = run.entries[#run.entries].id
  local slot = step_key .. " " .. subject
  run.answers = run.answers or {}
  local mac = core.hmac_sha256(step_key, (run.answers[slot] or 0) .. " " .. subject)
  local function count_answer() run.answers[slot] = (run.answers[slot] or 0) + 1 end
  return ("%016x%016x"):format((">i8i8"):unpack(mac)), count_answer
end

return outside
