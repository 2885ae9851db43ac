-- `phub backup`: writes the hubs, as they are at one instant, to a file.
local backup_file = require "phub.backup.format.file"
local backup_session = require "phub.backup.client.session"
local check_file_name = require "phub.command.base.check_file_name"
local command = require "phub.command"
local gaps = require "phub.backup.format.gaps"
local out = require "phub.command.base.print"
local take = require "phub.backup.client.take"
local times = require "phub.backup.archive.times"
local timestamp = require "phub.internal.timestamp"

local DEFAULT_TIMEOUT = "30"

---@param result phub.backup.result
---@param summary phub.backup.summary
---@param prints_json? boolean
local function show(result, summary, prints_json)
  if prints_json then
    out.json { hub = summary.hub, file = result.file, bytes = summary.bytes, children = summary.children,
      states = summary.states, warnings = summary.warnings, missing = summary.gaps,
      unreachable = result.unreachable[1] and result.unreachable, kept = result.older,
      time = timestamp.utc(summary.time) }
  else
    out.line(out.plain(("hub %s is backed up to %s: %d children, %d saved states, %s"):format(summary.hub, result.file,
      summary.children, summary.states, backup_session.size(summary.bytes))))
  end
end

---@param result phub.backup.result
---@param prints_json? boolean
local function report(result, prints_json)
  take.warn_of_other_hubs(result)
  if result.unreachable[1] then
    local nodes = table.concat(result.unreachable, ", ")
    out.complain("the backup lacks any hub that runs only on these unreachable nodes: " .. nodes)
  end
  if result.older then
    local hubs = table.concat(result.older.hubs, ", ")
    out.complain(("this backup lacks hub %s, so the previous one is kept as %s"):format(hubs, result.older.file))
  end
  for _, summary in ipairs(result.hubs) do
    local hub = result.hubs[2] and summary.hub
    local prefix = hub and ("hub %s: "):format(hub) or ""
    local remedy = result.has_gaps and "" or "; the backup is complete all the same"
    for _, warning in ipairs(summary.warnings or {}) do out.complain(prefix .. warning .. remedy) end
    show(result, summary, prints_json)
    gaps.warn(assert(result.file), summary.gaps, hub)
  end
end

---@param path string  of a regular file, or of none
---@return string?
local function check_contents(path)
  local file <close> = io.open(path, "rb")
  local is_foreign = file and file:read(1) and not backup_file.is_backup(path)
  return is_foreign and "this file is no backup, and would be lost; choose another name, or delete it" or nil
end

---@param given table
---@param link phub.command.link
---@return integer?
local function run(given, link)
  local path, seconds = given[1], tonumber(given.timeout or DEFAULT_TIMEOUT)
  if not seconds or seconds < 0 then return command.misused "--timeout: a number of seconds expected" end
  if given.archive then return require "phub.command.archive.archiver"(given, link, seconds * 1000) end
  local objection = check_file_name(path) or check_contents(path)
  if objection then return command.misused(("%s: %s"):format(path, objection)) end
  local options = { hub = given.hub, takes_all = not given.hub, timeout_ms = seconds * 1000, is_kept = true }
  local result, err = take.file(link, path, options)
  if not result then
    local code = command.failed(assert(err))
    out.complain "no backup was written"
    return code
  end
  report(result, given.json)
  if not result.has_gaps then return command.DONE end
  out.complain(path .. " is left as it was. `phub status` says what to do")
  return command.NO
end

---@param given table
---@return string?
local function check(given)
  if given.archive == "" then return "--archive: a directory expected" end
  if given.archive and given[1] then return "FILE does not go with --archive" end
  if not given.archive and not given[1] then return "too few arguments: FILE or --archive DIR expected" end
  for _, name in ipairs { "every", "keep", "new-timeline" } do
    if given[name] and not given.archive then return ("--%s needs --archive"):format(name) end
  end
  for _, name in ipairs { "every", "keep" } do
    if given[name] and not times.duration(given[name]) then
      return ("--%s: a duration such as 30s, 10min, 12h or 30d expected"):format(name)
    end
  end
  if given.keep and times.readings(given.keep) then
    return ("--keep %s is ambiguous: write %s for minutes, or %s for months")
      :format(given.keep, times.readings(given.keep))
  end
  return nil
end

return {
  summary = "writes the running hubs, as they are at one instant, to a file or an archive",
  notes = [[
The cluster keeps serving. With directories, commits pause for less than a second, unless a slower disk is needed.
The command needs room beside FILE for a copy of each node's storage. FILE gets its name, with mode 600, only when it
is complete. While a loss is not accepted or an actor is ruined, the command writes FILE.incomplete and exits with 1.
An archive is a directory of points, each with only what has changed. Its files never change, so copy it at any time:
  phub backup --archive /backup/shop --every 1m --keep 30d]],
  arguments = "[FILE]",
  most = 1,
  check = check,
  asks = true,
  options = {
    hub = { value = "ID", help = "take only this hub. An archive needs it if several have a storage" },
    archive = { value = "DIR", help = "add a point to this archive, instead of writing FILE" },
    every = { value = "DURATION", help = "with --archive: keep running, and add a point at this interval" },
    keep = { value = "DURATION", help = "with --archive: delete what is not needed to go back so far" },
    ["new-timeline"] = { help = "with --archive: continue with another cluster, such as a restored one" },
    timeout = { value = "SECONDS", help = "how long to try again after a first failure (default: 30)" },
  },
  run = run,
}
