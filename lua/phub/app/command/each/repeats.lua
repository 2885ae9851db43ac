-- Keeps a repeated line of `phub each --call` from calling the actors of an unfinished run again, under a new key.
-- The cluster has the note, since the line may be repeated in another folder or on another host.
local bulk = require "phub.command.base.bulk"
local core = require "phub.core"
local shell_word = require "phub.internal.shell_word"
local timestamp = require "phub.internal.timestamp"
local work = require "phub.app.command.each.work"

local repeats = {}

local ANSWER_MS = 5000
local UNFINISHED = "the same line has begun a run at %s, which is unfinished; nothing was changed. Continue it with " ..
  "phub each --resume %s, or add --again to call every actor once more"

--- Equal for lines that select and call the same.
---@param given table
---@return string
function repeats.digest_of(given)
  local words = given.ids or given
  local selection = table.move(words, 1, #words, 1, {})
  table.sort(selection)
  local text = table.concat(selection, "\0") .. "\0\0" .. table.concat(given.call, "\0")
  return core.hex_encode(core.digest("sha256", text):sub(1, 16))
end

---@param session phub.each.session
---@param digest? string  nil for a deletion, whose repetition does no harm
---@param ... any
---@return string? problem
---@return boolean? has_other_run  is the problem
local function ask(session, digest, ...)
  if not digest then return nil end
  local question = { "unfinished_run", digest, session.ms, ... }
  local run, err = bulk.persist(session.given, session.ms, function(node)
    return node:ask(question, session.ms + ANSWER_MS)
  end)
  if err then return tostring(err) end
  if run then return UNFINISHED:format(timestamp.utc(run.time * 1000), shell_word(run.path)), true end
end

---@param session phub.each.session
---@param digest? string
---@return string? problem
function repeats.check(session, digest) return not session.given.again and ask(session, digest, "read") or nil end

--- Notes the run, unless another has begun meanwhile.
---@param session phub.each.session
---@param job phub.each.job  whose file exists
---@return string? problem
---@return boolean? has_other_run
function repeats.open(session, job)
  local run = { key = job.key, path = core.real_path(job.path), time = job.time, lifetime_ms = work.LIFETIME_S * 1000 }
  return ask(session, job.digest, "open", run, session.given.again)
end

---@param session phub.each.session
---@param job phub.each.job
---@return string? problem
function repeats.close(session, job) return ask(session, job.digest, "close", job.key) end

return repeats
