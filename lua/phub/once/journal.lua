-- The journal of a callback: its message, and its calls, casts and steps in their order.
--
-- The journal begins with the first call or step, and is removed by the commit. Until then the saved state is the one
-- from before the callback. A replay runs the callback on that state, and gets the recorded outcomes.
local core = require "phub.core"
local deadlock = require "phub.once.deadlock"
local instances = require "phub.once.instance"
local outbox = require "phub.once.outbox"
local values = require "phub.once.values"

local journal = {}

---@class phub.once.input  the message that a callback handles
---@field callback "handle_call"|"handle_cast"|"handle_info"
---@field body? string  packed; nil if it is too large for a journal
---@field from? phub.ref|phub.once.from  a table if the message gets a receipt
---@field sender? { hub: string, id: string }
---@field digest? integer  of a message with a key
---@field timer? string

---@class phub.once.entry
---@field kind "call"|"cast"|"step"
---@field id string
---@field hub? string
---@field child? string
---@field body? string  packed
---@field outcome? phub.once.outcome
---@field refusal? phub.error  was raised instead, for a reason that a replay may not find
---@field sent? true  a cast that is in the outbox, or has been

---@class phub.once.journal
---@field head { message: phub.once.input, error?: string, attempts?: integer, retries_call?: true, abandoned?: true }
---@field entries phub.once.entry[]

---@class phub.once.run  one attempt at a callback
---@field message phub.once.input
---@field entries phub.once.entry[]  those of the journal, and the casts since
---@field position integer  how many of them this attempt has reached
---@field unsaved integer[]  the numbers of entries that differ from their records
---@field casts { number: integer, message: phub.once.message }[]  that are not in the outbox
---@field held function[]  other sends, for after the commit
---@field replies { from: phub.ref|phub.once.from, outcome: phub.once.outcome }[]
---@field waits_for? phub.once.item
---@field in_step? boolean
---@field diverged? string

local CHECK_MS = 1000 -- between the checks for a deadlock
local DIVERGED = "the replay differs from the journal: entry %d was %s, and now %s. Restore the code that wrote the " ..
  "journal, and put time, random numbers and outside services in gen_server.step"

---@param self phub.once.instance
---@param records table<string, table>
function journal.load(self, records)
  local head, entries = records[instances.JOURNAL][""], {}
  if not head then return end
  for number, entry in next, records[instances.ENTRY] do entries[tonumber(number)] = entry end
  self.journal = { head = head, entries = entries }
end

---@param self phub.once.instance
---@param message phub.once.input
---@return phub.once.run
function journal.new_run(self, message)
  local known = self.journal and self.journal.entries
  local entries = known and table.move(known, 1, #known, 1, {}) or {}
  return { message = message, entries = entries, position = 0, unsaved = {}, casts = {}, held = {}, replies = {} }
end

--- Creates the journal of a run, unless it has one.
---@param self phub.once.instance
---@param run phub.once.run
function journal.begin(self, run)
  if self.journal then return end
  if not run.message.body then
    error(core.error("too_large", "the message of this callback is too large to be saved"), 0)
  end
  self.journal = { head = { message = run.message }, entries = {} }
  self:or_crash(self.put, self, instances.JOURNAL, self.journal.head)
end

--- Removes the journal, atomically with the next save.
---@param self phub.once.instance
function journal.remove(self)
  if not self.journal then return end
  self:put(instances.JOURNAL, nil)
  for number in ipairs(self.journal.entries) do self:put(instances.ENTRY .. number, nil) end
  self.journal = nil
end

--- Has the next attempt make the journal's last call again, if that call has failed without effect. The callback
--- has raised an error after it, and would get the same failure for ever.
---@param self phub.once.instance
---@param run phub.once.run
function journal.mark_retry(self, run)
  local entries = self.journal.entries
  local outcome = entries[1] and entries[#entries].kind == "call" and entries[#entries].outcome
  local has_failed = outcome and outcome.error ~= nil and not outcome.had_effect
  self.journal.head.retries_call = has_failed and not run.diverged and run.position >= #entries or nil
end

--- Removes that call.
---@param self phub.once.instance
function journal.forget_failed_call(self)
  local head, entries = self.journal.head, self.journal.entries
  if not head.retries_call then return end
  self:put(instances.ENTRY .. #entries, nil)
  head.retries_call, entries[#entries] = nil, nil
  self:put(instances.JOURNAL, head)
end

local function put_entry(self, number, entry)
  self:put(instances.ENTRY .. number, entry)
  self.journal.entries[number] = entry
end

local function write(self, run, number) self:or_crash(put_entry, self, number, run.entries[number]) end

local function write_unsaved(self, run)
  for _, number in ipairs(run.unsaved) do write(self, run, number) end
  run.unsaved = {}
end

--- An entry in words.
---@param entry phub.once.entry
---@return string
function journal.describe(entry)
  if entry.kind == "step" then return "a step" end
  return ("a %s to %s with %s"):format(entry.kind, entry.child, core.text(core.once_unpack(entry.body)))
end

-- The error stays, also if the callback catches it.
local function diverge(run, number, now)
  run.diverged = run.diverged or DIVERGED:format(number, journal.describe(run.entries[number]), now)
  error(run.diverged, 0)
end

local function is_same(old, new)
  if old.kind ~= new.kind or old.hub ~= new.hub or old.child ~= new.child then return false end
  return old.body == new.body or values.digest(old.body) == values.digest(new.body)
end

local function check_may_go_on(self, run)
  if run.diverged then error(run.diverged, 0) end
  if self.journal and self.journal.head.abandoned then error("the callback was abandoned", 0) end
  if run.waits_for or run.in_step then
    error(core.error("invalid_argument", "a callback of an exactly_once child makes its calls and steps one after " ..
      "the other: let the coroutine finish first, or use casts"), 0)
  end
end

-- The journal's next entry, which has to match; or else the new one.
local function next_entry(self, run, entry)
  check_may_go_on(self, run)
  local number = run.position + 1
  local old = run.entries[number]
  if old and not is_same(old, entry) then diverge(run, number, "is " .. journal.describe(entry)) end
  run.position = number
  if old then return old, number end
  entry.id = values.new_id()
  run.entries[number], run.unsaved[#run.unsaved + 1] = entry, number
  return entry, number
end

-- A refusal is saved only if the callback catches it and goes on.
local function entry_for(self, run, message, refusal)
  local child = values.id_of(message.to)
  local new = { kind = message.kind, hub = message.hub, child = child, body = message.body, refusal = refusal }
  local entry, number = next_entry(self, run, new)
  if entry.refusal then error(core.copy(entry.refusal), 0) end
  message.id = entry.id
  return entry, number
end

--- Raises unless the callback has done all that the journal says.
---@param self phub.once.instance
---@param run phub.once.run
function journal.check_complete(self, run)
  check_may_go_on(self, run)
  if run.position < #run.entries then diverge(run, run.position + 1, "is left out") end
end

---@param self phub.once.instance
---@param run phub.once.run
---@param message phub.once.message  without an id
---@param refusal? phub.error  is raised, unless the journal has the cast
function journal.cast(self, run, message, refusal)
  local entry, number = entry_for(self, run, message, refusal)
  if not entry.sent then run.casts[#run.casts + 1] = { number = number, message = message } end
end

-- Casts to the target of a call cannot wait for the commit, because they come first.
local function send_casts_before(self, run, call)
  local others = {}
  for _, cast in ipairs(run.casts) do
    local entry = run.entries[cast.number]
    if entry.hub == call.hub and entry.child == call.child then
      entry.sent = true
      write(self, run, cast.number)
      outbox.add_cast(self, cast.message)
    else
      others[#others + 1] = cast
    end
  end
  run.casts = others
end

local function send(self, run, entry, message)
  write_unsaved(self, run)
  if run.casts[1] then send_casts_before(self, run, entry) end
  return outbox.add_call(self, message)
end

local function await(self, run, item)
  local is_checking = false
  run.waits_for = item
  local answer = item.done:await(CHECK_MS)
  while not answer do
    if not is_checking then
      is_checking = true
      self:spawn(function()
        deadlock.check(self, item)
        is_checking = false
      end)
    end
    answer = item.done:await(CHECK_MS)
  end
  run.waits_for = nil
  return answer
end

--- The error for a call to a child without exactly_once.
---@param id string
---@return phub.error
function journal.wrong_target(id)
  return core.error("invalid_argument", ("child %s is not exactly_once, so a replay would repeat this call: call it " ..
    "inside gen_server.step, or give it exactly_once = true"):format(id))
end

---@param self phub.once.instance
---@param run phub.once.run
---@param message phub.once.message  without an id
---@param refusal? phub.error  is raised, unless the journal has the call
---@return phub.once.outcome
function journal.call(self, run, message, refusal)
  core.check_wait()
  local entry, number = entry_for(self, run, message, refusal)
  if entry.outcome then return entry.outcome end
  journal.begin(self, run)
  local answer = await(self, run, self:or_crash(send, self, run, entry, message))
  if answer.plain then
    local refused = core.copy(entry)
    refused.refusal, run.entries[number], run.unsaved = journal.wrong_target(entry.child), refused, { number }
    error(core.copy(refused.refusal), 0)
  end
  entry.outcome = answer.outcome
  write(self, run, number)
  self:release(answer, entry.id)
  return entry.outcome
end

local function call_step(fn, key)
  if fn == os.time or fn == os.date or fn == math.random then return fn() end -- they would misread a key
  return fn(key)
end

local function run_step(run, fn, key)
  run.in_step = true
  local results = table.pack(pcall(call_step, fn, key))
  run.in_step = false
  if not results[1] then return { error = values.portable(results[2]) } end
  local packed, err = core.once_pack({ n = results.n - 1, table.unpack(results, 2, results.n) }, "the step's results")
  return { reply = packed, error = err }
end

--- An error of fn is recorded only if the callback catches it and goes on. Otherwise a replay calls fn again.
---@param self phub.once.instance
---@param run phub.once.run
---@param fn fun(key: string): ...
---@return any ...
function journal.step(self, run, fn)
  core.check_wait()
  local entry, number = next_entry(self, run, { kind = "step" })
  if not entry.outcome then
    journal.begin(self, run)
    write_unsaved(self, run)
    if not self:checkpoint() then error("the instance has ended", 0) end
    local outcome = run_step(run, fn, entry.id)
    entry = { kind = "step", id = entry.id, outcome = outcome }
    run.entries[number] = entry
    if outcome.error == nil then write(self, run, number) else run.unsaved = { number } end
  end
  if entry.outcome.error ~= nil then error(core.copy(entry.outcome.error), 0) end
  local results = core.once_unpack(entry.outcome.reply)
  return table.unpack(results, 1, results.n)
end

return journal
