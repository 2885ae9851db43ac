-- A backup has every acknowledged write, or it fails and leaves an older file of its name alone.
local command = require "spec.app.year.world.command"
local folders = require "spec.support.folders"
local backup_file = require "phub.backup.format.file"

local backups = {}

---@class year.backup
---@field path string
---@field logs table<integer, string[]>  what it must have
---@field is_doubtful boolean  it was taken beyond the promise

local OLDER = "phub backup\nan older one"

local function check_contents(event, backup)
  local contents = assert(backup_file.read(backup.path)).entries
  for account = 1, event.settings.accounts do
    for _, entry in ipairs(backup.logs[account] or {}) do
      if not contents:find(entry, 1, true) then
        event.life:fail("silence: a backup succeeds without %s of account %d", entry, account)
      end
    end
  end
end

--- Makes one attempt.
---@param event year.event
---@return year.backup?
---@return string output
function backups.try(event, node)
  local life = event.life
  local backup = { path = ("%s/%d.phub"):format(event.site.root, #event.site.replies), logs = life.ledger:snapshot() }
  folders.write(backup.path, OLDER)
  local seconds = event.faults:allow(2000, 30) // 1000
  local output = command(event.site, node, "backup", backup.path, "--timeout", tostring(seconds))
  if output.code ~= 0 then
    if folders.read(backup.path) ~= OLDER then life:fail "safety: a failed backup has replaced the file" end
    return nil, output.text
  end
  check_contents(event, backup)
  backup.is_doubtful = event.faults.is_beyond_promise
  life.backup = backup
  return backup, output.text
end

--- Tries until it succeeds, or for so many ms.
---@param event year.event
---@return year.backup?
function backups.take(event, ms)
  event:depend_on_accounts()
  return event:persist("a backup", function(node) return backups.try(event, node) end, ms)
end

return backups
