-- The envelopes with which an operator deletes or restores a state. They pass the mailbox, so no callback is open.
--
-- An image may exceed max_message, so it is staged in pieces. The pieces expire, which makes them a ticket as well: a
-- `restore` that has waited behind a suspended callback does nothing, since its sender has given up.
local core = require "phub.app.core"
local ending = require "phub.app.once.ending"
local erasure = require "phub.app.once.erasure"
local instances = require "phub.app.once.base.instance"
local lives = require "phub.app.once.base.lives"
local records = require "phub.app.once.base.records"

local repairs = {}

---@class phub.once.timer
---@field name string
---@field due number
---@field every? number
---@field note? string

---@class phub.once.restore_request
---@field upload integer
---@field pieces integer
---@field mark? integer
---@field replaces? boolean
---@field timers? "restore"|"skip"  for those that the child has lost or changed since the backup

---@class phub.once.image
---@field state string  packed, with its version
---@field records table<string, any>  of the host, by name
---@field timers phub.once.timer[]  the earliest first
---@field verdicts? string  of the host, on the timers of the backup
---@field objection? string  why the image must not be committed

local STAGED_MS, LOOKUP_MS = 10000, 5000
local EVERY = { every = true }

---@type table<integer, { pieces: string[], expires: number }>  by the number of the upload
local uploads = {}

-- The answer leaves with the commit, so an instance that has been replaced never gives one.
local function answer(self, caller, result, err)
  core.server_reply(caller, { result = result, error = err })
  self:flush()
end

local function has_state(self) return not self.ended and not ending.is_empty(self) end

---@param self phub.once.instance
---@return boolean
function repairs.lacks_restorable_state(self) return self.host.is_restorable and not has_state(self) end

--- Ends the state as a callback would, if it still has the life in the envelope.
---@param self phub.once.instance
---@param envelope { life: string }
---@param caller phub.ref
function repairs.delete(self, envelope, caller)
  if not has_state(self) then return answer(self, caller, "gone") end
  local life, err = lives.of_instance(self, LOOKUP_MS)
  if not life then return answer(self, caller, nil, err) end
  if life ~= envelope.life then return answer(self, caller, "new") end
  core.server_reply(caller, { result = "done" })
  local terminate = ending.begin(self, { reason = "normal" })
  self:save(ending.NO_STATE)
  terminate()
end

--- The same as an erasure, which also applies to what a plain deletion of that life has left.
---@param self phub.once.instance
---@param envelope { life: string }
---@param caller phub.ref
function repairs.erase(self, envelope, caller)
  local life, err = lives.of_instance(self, LOOKUP_MS)
  if err then return answer(self, caller, nil, err) end
  if life ~= envelope.life then return answer(self, caller, has_state(self) and "new" or "gone") end
  local ended = self.ended or { reason = "normal" }
  ended.erasure = {}
  local terminate = ending.begin(self, ended)
  self:save(ending.NO_STATE)
  erasure.complete(self)
  answer(self, caller, "done")
  terminate()
end

local function expire(number)
  while uploads[number] and core.now() < uploads[number].expires do core.sleep(STAGED_MS) end
  uploads[number] = nil
end

---@param envelope { upload: integer, piece: string }
---@param caller phub.ref
function repairs.stage(_, envelope, caller)
  local number, is_new = envelope.upload, not uploads[envelope.upload]
  local upload = uploads[number] or { pieces = {} }
  upload.expires = core.now() + STAGED_MS
  uploads[number] = upload
  table.insert(upload.pieces, envelope.piece)
  if is_new then core.spawn_unheld(function() expire(number) end) end
  core.once_answer(caller, { result = "staged" })
end

local function take_upload(envelope)
  local upload = uploads[envelope.upload]
  uploads[envelope.upload] = nil
  local is_whole = upload and #upload.pieces == envelope.pieces and core.now() < upload.expires
  return is_whole and table.concat(upload.pieces) or nil
end

local function read_image(self, bytes, envelope)
  if not bytes then return nil, core.error("again", "the child has moved, or was busy") end
  local ok, image = pcall(self.host.read_image, bytes, envelope)
  if not ok then return nil, core.error("bad_state", core.text(image)) end
  return image
end

--- Answers with the verdicts on the timers of the staged image, and changes nothing.
---@param self phub.once.instance
---@param envelope phub.once.restore_request
---@param caller phub.ref
function repairs.compare(self, envelope, caller)
  local image, err = read_image(self, take_upload(envelope), envelope)
  core.once_answer(caller, { result = image and image.verdicts, error = err })
end

local function set_timers(timers)
  for rank, timer in ipairs(timers) do
    local ms = timer.due - core.wall()
    if ms <= 0 then ms = rank end -- overdue timers keep their order
    assert(core.server_noted_timer(timer.name, timer.every or ms, timer.every and EVERY, timer.note, false, ms))
  end
end

-- Nothing waits here, so all changes are one commit.
---@param image phub.once.image
local function install(self, image, mark)
  ending.cancel_dependants(self)
  records.remove_all(self)
  for name, value in core.unordered_next, image.records do self:put(name, value) end
  core.once_set_ended(true) -- removes the timers
  core.once_set_ended(false)
  set_timers(image.timers)
  self:put(instances.ENDED, nil)
  lives.begin(self, mark)
  self:save(image.state)
end

--- Commits the staged image, and restarts the process, which then loads and migrates the state as after a crash.
--- The mark of the new life shows a repetition of the request.
---@param self phub.once.instance
---@param envelope phub.once.restore_request
---@param caller phub.ref
---@return table? stopping
function repairs.restore(self, envelope, caller)
  local bytes = take_upload(envelope)
  if lives.mark_of(self) == envelope.mark then return answer(self, caller, "done") end
  if has_state(self) and not envelope.replaces then return answer(self, caller, "exists") end
  local image, err = read_image(self, bytes, envelope)
  if not image then return answer(self, caller, nil, err) end
  if image.objection then return answer(self, caller, nil, core.error("bad_state", image.objection)) end
  core.server_reply(caller, { result = "done" })
  self:or_crash(install, self, image, envelope.mark)
  self:log("info", "is restored from a backup")
  core.once_roll_back(self.pid, true)
  return core.stopping "restored"
end

return repairs
