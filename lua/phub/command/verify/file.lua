-- `phub verify FILE`: checks a file of `phub backup`. It needs no node, and little memory.
local backup_file = require "phub.backup.format.file"
local backup_session = require "phub.backup.client.session"
local catalog = require "phub.backup.archive.catalog"
local command = require "phub.command"
local gaps = require "phub.backup.format.gaps"
local out = require "phub.command.base.print"
local timestamp = require "phub.internal.timestamp"

---@param path string
---@param prints_json? boolean
---@return integer  the exit code
return function(path, prints_json)
  if catalog.is_directory(path) then return require "phub.command.verify.archive"(path, prints_json) end
  local progress = backup_session.progress("checking " .. path)
  local found, problem = backup_file.scan(path, function(entries) progress(#entries) end)
  if not found then
    out.complain(assert(problem))
    return command.NO
  end
  local time = timestamp.utc(found.time * 1000)
  if prints_json then
    out.json { file = path, hub = found.hub, time = time, children = found.children, states = found.states,
      missing = found.gaps }
  else
    local verdict = found.gaps and "readable" or "intact"
    out.line(out.plain(("%s is %s: hub %s at %s, %d children, %d saved states"):format(path, verdict, found.hub, time,
      found.children, found.states)))
  end
  gaps.warn(path, found.gaps)
  return found.gaps and command.NO or command.DONE
end
