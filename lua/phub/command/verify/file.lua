-- `phub verify FILE`: checks a file of `phub backup`. It needs no node, and little memory.
local backup_file = require "phub.backup.format.file"
local backup_session = require "phub.backup.client.session"
local catalog = require "phub.backup.archive.catalog"
local command = require "phub.command"
local gaps = require "phub.backup.format.gaps"
local out = require "phub.command.base.print"
local timestamp = require "phub.internal.timestamp"

---@param path string
---@param found phub.backup.description
---@param prints_json? boolean
local function show(path, found, prints_json)
  local time = timestamp.utc(found.time * 1000)
  if prints_json then
    out.json { file = path, hub = found.hub, time = time, children = found.children, states = found.states,
      missing = found.gaps }
  else
    local verdict = found.gaps and "readable" or "intact"
    out.line(out.plain(("%s is %s: hub %s at %s, %d children, %d saved states"):format(path, verdict, found.hub, time,
      found.children, found.states)))
  end
end

---@param path string
---@param prints_json? boolean
---@return integer  the exit code
return function(path, prints_json)
  if catalog.is_directory(path) then return require "phub.command.verify.archive"(path, prints_json) end
  local progress = backup_session.progress("checking " .. path)
  local hubs, problem = backup_file.scan_hubs(path, function(entries) progress(#entries) end)
  if not hubs then
    out.complain(assert(problem))
    return command.NO
  end
  local code = command.DONE
  for _, found in ipairs(hubs) do
    show(path, found, prints_json)
    gaps.warn(path, found.gaps, found.is_joint and found.hub or nil)
    if found.gaps then code = command.NO end
  end
  return code
end
