-- The entries of a journal: their records, which of them are effects, which match in a replay, and how they read.
local core = require "phub.core"
local instances = require "phub.app.once.base.instance"
local values = require "phub.app.once.base.values"

local entries = {}

---@class phub.once.entry
---@field kind "call"|"cast"|"step"|"start"|"stop"
---@field id? string  of a message, or the key of a step
---@field hub? string
---@field child? string
---@field body? string  packed: the message, or the ids of a start or stop
---@field name? string  of a step; "" if it has none. Steps that 0.2.0 has recorded lack the field
---@field is_reading? true  a step that reads the clock or draws a random number
---@field is_query? true  a step that waits but only reads, as `find` does
---@field is_kept? true  of an SQL read or a find, since 0.7.0: see reads.keep
---@field wait? { ms: integer, due: integer }  of a step that is a wait, since 0.9.0: see effects/conditions.lua
---@field is_read_only? true  a step of the program with the option read_only, since 0.6.0
---@field sql? string  of a step of phub.sql, since 0.6.0: "transaction", or the digest of a read
---@field texts? integer  of an unnamed transaction: a digest of the strings in its function
---@field site? integer  likewise: a digest of its place
---@field lua? string  likewise: the version of Lua
---@field began? integer  of a transaction: the wall time of its first attempt
---@field request? phub.once.identity  of a step that is a request to an outside service, since 0.4.0
---@field is_unsent? true  a step whose function has not begun: see effects/admission.lua
---@field outcome? phub.once.outcome
---@field at? integer  the wall time of the outcome, since version 4
---@field code? integer  of an actor's action, since 0.6.0: the digest of the code that has made it
---@field sleeps? integer  likewise: the number of sleeps since the action before
---@field draws? phub.once.draws  likewise
---@field awaits_restore? true  of a call: see phub.once.message
---@field is_accepted? true  likewise
---@field group? string  of a call, since 0.8.0: equal for the calls that have left at once
---@field is_void? true  of a failed call among several, since 0.7.0: a replay may replace it or leave it out
---@field is_provisional? true  of a failed step: only a sleep has saved the failure, so an error may still repeat the step
---@field marker? string  of a reading that is a marker: its name
---@field is_settled? true  of a marker: a replay may leave it out
---@field notes? table  see notes.lua
---@field refusal? phub.error  was raised instead, for a reason that a replay may not find
---@field sent? true  a cast that is in the outbox, or has been
---@field is_early? true  of a sent cast, since 0.11.0: it has left only because its task has begun to wait
---@field starts? integer[]  of a stop: for each id, the tag of the start that it is bound to
---@field is_redistribution? true  of a start, since 0.9.0: `children_redist_init` has made it
---@field had_child? true  of a start: some id had a child already
---@field result? phub.once.outcome  of a start or stop: what its future gives
---@field timeouts? integer  of a start or stop: how often the callback has found that future not done

---@alias phub.once.show fun(value: any): string  values.show, or a function that calls it

-- Failures of a call that no fix of its target would remove, so a suspension would gain nothing.
local REFUSALS = { circular_call = true, refused = true }

-- The names of the first records. Lua converts a number to text with snprintf, which costs as much as the put.
local NAMES = {}
for number = 1, 16 do NAMES[number] = instances.ENTRY .. number end

--- Puts an entry of the instance's journal, or removes it, atomically with the next save.
---@param instance phub.once.instance
---@param number integer
---@param entry? phub.once.entry
function entries.put(instance, number, entry)
  instance:put(NAMES[number] or instances.ENTRY .. number, entry)
  instance.journal.entries[number] = entry
end

---@param instance phub.once.instance
---@param length integer
function entries.truncate(instance, length)
  for number = #instance.journal.entries, length + 1, -1 do entries.put(instance, number, nil) end
end

---@param entry phub.once.entry?
---@return boolean
function entries.is_unsent_cast(entry)
  return entry ~= nil and entry.kind == "cast" and not entry.sent and not entry.refusal
end

--- True if a replay may leave the entry out.
---@param entry phub.once.entry?
---@return boolean
function entries.is_optional(entry)
  return entry ~= nil and (entry.is_settled or entry.is_void or entries.is_unsent_cast(entry))
end

--- True for a call, step, start or stop. A replay can neither add nor drop these.
---@param entry phub.once.entry
---@return boolean
function entries.is_action(entry) return entry.kind ~= "cast" and not entry.is_reading end

--- True for a call or step with which the callback's time advances.
---@param entry phub.once.entry
---@return boolean
function entries.is_wait(entry)
  if entry.kind == "call" then return not entry.refusal end
  return entry.kind == "step" and not entry.is_reading
end

--- The number of the run's latest such entry.
---@param run phub.once.run
---@return integer?
function entries.last_wait(run)
  for number = (run.searched or 0) + 1, #run.entries do
    if entries.is_wait(run.entries[number]) then run.last_wait = number end
    run.searched = number
  end
  return run.last_wait
end

--- True for a start or a stop.
---@param entry phub.once.entry
---@return boolean
function entries.is_request(entry) return entry.kind == "start" or entry.kind == "stop" end

local function is_rolled_back(step) return step.outcome ~= nil and step.outcome.is_rolled_back == true end

--- True if a callback with this entry must not be given up.
---@param entry phub.once.entry
---@return boolean
function entries.is_effect(entry)
  if entry.refusal or entries.is_request(entry) then return false end
  if entry.kind == "cast" then return entry.sent == true end
  if entry.kind == "step" then
    local only_reads = entry.is_reading or entry.is_query or entry.is_read_only
    return not (only_reads or is_rolled_back(entry))
  end
  local outcome = entry.outcome
  if not outcome then return true end
  if outcome.unchanged then return false end
  return outcome.had_effect or not (outcome.error ~= nil and REFUSALS[outcome.error.code])
end

--- The same for a refusal, which may end a task whose casts have left early.
---@param entry phub.once.entry
---@return boolean
function entries.is_effect_for_refusal(entry) return not entry.is_early and entries.is_effect(entry) end

--- The same for a cancel, which may cut a GET anyway, and which stops what has not begun.
---@param entry phub.once.entry
---@return boolean
function entries.is_effect_for_cancel(entry)
  local request = entry.request
  if request then return not (request.is_unsent or request.summary:find "^GET ") end
  local has_not_begun = entry.is_unsent or entry.outcome and entry.outcome.is_interrupted
  return not has_not_begun and entries.is_effect(entry)
end

--- True for a call, transaction, start or stop that has failed or timed out, and that may be made again.
---@param entry phub.once.entry
---@return boolean
function entries.has_failed(entry)
  if entry.kind == "step" then return is_rolled_back(entry) end
  if entries.is_request(entry) then return (entry.result or entry.outcome or {}).failed or entry.timeouts ~= nil end
  local outcome = entry.kind == "call" and entry.outcome
  return outcome and outcome.error ~= nil and not outcome.had_effect or false
end

local function is_same_request(recorded, new)
  if recorded.name then
    if new.name then return recorded.name == new.name end
  elseif new.name and recorded.is_unsent then
    return true
  elseif new.name and recorded.path then
    return recorded.path == new.path and recorded.body == new.body
  end
  return recorded.url == new.url and recorded.body == new.body
end

local function is_same_body(recorded, new)
  return recorded.body == new.body or values.digest(recorded.body) == values.digest(new.body)
end

-- 0.2.0 has recorded no names of steps, and 0.3.0 only the method and the host of a request.
local function is_same_step(recorded, new)
  if recorded.marker or new.marker then return recorded.marker == new.marker end
  if recorded.wait or new.wait then return recorded.wait and new.wait and is_same_body(recorded, new) or false end
  if recorded.sql ~= new.sql then return false end
  if recorded.request then return new.request ~= nil and is_same_request(recorded.request, new.request) end
  local is_own_step = not (new.is_reading or new.is_query or new.request or new.sql)
  if recorded.name == "" and is_own_step then return true end -- a deploy may have named it
  return recorded.name == nil or recorded.name == (new.request and new.request.summary or new.name)
end

--- True if a replay may take the recorded entry for the new one.
---@param recorded phub.once.entry
---@param new phub.once.entry
---@return boolean
function entries.match(recorded, new)
  if recorded.kind ~= new.kind or recorded.hub ~= new.hub or recorded.child ~= new.child then return false end
  if new.kind == "step" then return is_same_step(recorded, new) end
  return not recorded.is_void and is_same_body(recorded, new)
end

--- A packed value as text. A host can give its own text with describe_message and describe_reply.
---@param packed string
---@param describe fun(value: any, show: fun(value: any): string): string?
---@param show? phub.once.show  Without it, the text has no values, and is fit for the log
---@return string
---@return boolean  true if the text is the host's
function entries.text(packed, describe, show)
  local value = core.once_unpack(packed)
  local ok, text = pcall(describe, value, show or core.describe)
  if ok and type(text) == "string" then return text, true end
  return (show or core.describe)(value), false
end

--- An entry in words.
---@param entry phub.once.entry
---@param host phub.once.host
---@param show? phub.once.show  as for entries.text
---@return string
function entries.describe(entry, host, show)
  if entry.marker then return ("the marker %q"):format(entry.marker) end
  if entry.wait then return "a wait for " .. entries.text(entry.body, host.describe_message, show) end
  if entry.kind == "step" then return (entry.name or "") == "" and "a step" or ("the step %q"):format(entry.name) end
  if entries.is_request(entry) then
    return ("a %s of %s"):format(entry.kind, table.concat(core.once_unpack(entry.body), ", "))
  end
  local message = entries.text(entry.body, host.describe_message, show)
  return ("a %s to %s with %s"):format(entry.kind, entry.child, message)
end

local function describe_with_place(entry, host, show)
  local request = entry.request
  if not request then return entries.describe(entry, host, show) end
  return ("the request %s%s%s"):format(request.summary, request.name and (" named %q"):format(request.name) or "",
    request.place and " at " .. request.place or "")
end

-- The URL and the body may hold secrets, so the text only says which of them differs.
local function differing_part(recorded, new)
  if not (recorded and new) or recorded.summary ~= new.summary then return "" end
  return recorded.url ~= new.url and ", with another URL" or recorded.body ~= new.body and ", with another body" or ""
end

-- For two messages that read alike without their values.
local function differing_argument(recorded, new, host)
  local old_message, new_message = core.once_unpack(recorded.body), core.once_unpack(new.body)
  if type(old_message) == "table" and type(new_message) == "table" then
    local has_method = host.method_of(new_message) ~= nil
    for i = 1, has_method and new_message.n or #new_message do
      if not core.equals_packed(old_message[i], (core.once_pack(new_message[i], "message"))) then
        return has_method and (", with another argument %d"):format(i - 1) or (", with another item %d"):format(i)
      end
    end
  end
  return ", with other values"
end

--- Two entries that do not match, in words. Either may be missing.
---@param recorded phub.once.entry?
---@param new phub.once.entry?
---@param host phub.once.host
---@param show? phub.once.show  as for entries.text
---@return string
function entries.contrast(recorded, new, host, show)
  local before = recorded and describe_with_place(recorded, host, show) or "missing"
  if not new then return ("was %s, and now is left out"):format(before) end
  local is_other_read = recorded and recorded.sql and new.sql and recorded.name == new.name
  if is_other_read then return ("was %s, and now has another text or other parameters"):format(before) end
  local after = describe_with_place(new, host, show)
  local part = differing_part(recorded and recorded.request, new.request)
  local hides_difference = recorded and before == after and new.body and not is_same_body(recorded, new)
  if hides_difference then part = differing_argument(recorded, new, host) end
  return ("was %s, and now is %s%s"):format(before, after, part)
end

return entries
