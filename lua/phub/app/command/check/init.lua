-- `phub check`: what a deploy of a program would do to the actors that exist.
local catalog = require "phub.backup.archive.catalog"
local command = require "phub.command"
local core = require "phub.core"
local out = require "phub.command.base.print"
local points = require "phub.command.base.points"
local sources = require "phub.backup.client.source"

local remove = os.remove -- without the guard of effects.lua

local HUB = "actors"

---@param at? string
---@param path string
---@return integer? code  of a failure
---@return string[]? hubs  the others that have a storage
local function take_backup(at, path)
  local link, problem = require "phub.command.base.link".open(at, { only_reads = true })
  if not link then
    out.complain(assert(problem))
    return command.UNREACHABLE
  end
  local result, err = require "phub.backup.client.take".file(link, path, { hub = HUB })
  if not result then return command.failed(assert(err)) end
  local lines, failure = link:ask { "state_fields" } -- they say which fields follow a migration. A backup lacks them
  assert(require "phub.node".stop())
  if not failure then require "phub.app.actor.base.added_fields".assume(lines) end
  return nil, result.other_hubs
end

---@param given table
---@param path string
---@return integer? code  of a failure
local function extract_point(given, path)
  local source <close>, problem = sources.read(given.from, points.request(given))
  problem = problem or assert(source):save(path)
  if not problem then return nil end
  out.complain(problem)
  return command.NO
end

---@param given table
---@param program function
---@param workspace string
---@return integer
local function check(given, program, workspace)
  local backup = workspace .. "/backup"
  local failure, hubs
  if not given.from then
    failure, hubs = take_backup(given.at, backup)
  elseif catalog.is_directory(given.from) then
    failure = extract_point(given, backup)
  else
    backup = given.from
    hubs = sources.hubs(backup, {})
  end
  if failure then return failure end
  local input = { given = given, program = program, backup = backup, workspace = workspace, hubs = hubs or {} }
  local result, problem = require "phub.app.command.check.passes".run(input)
  if not result then
    out.complain(assert(problem))
    out.complain "the check is incomplete"
    return command.NO
  end
  if given.json then out.json(result) else require "phub.app.command.check.report".show(result) end
  local is_written, why = out.flush()
  if not is_written then out.complain("the report cannot be written: " .. why) end
  return is_written and result.ok and command.DONE or command.NO
end

-- The directory holds the data of production, so it is removed after a signal too.
---@param given table
---@param program function
---@return integer
local function check_in_workspace(given, program)
  local parent = (os.getenv "TMPDIR" or ""):match ".+" or "/tmp"
  local workspace, problem = core.make_private_directory(parent .. "/phub-check-XXXXXX")
  if not workspace then return command.failed(core.error("io", ("%s: %s"):format(parent, problem))) end
  local _ <close> = setmetatable({}, { __close = function()
    core.remove_storage_directory(workspace .. "/hub")
    remove(workspace .. "/backup")
    remove(workspace)
  end })
  return (check(given, program, workspace))
end

---@param given table
---@return string?  an argument for the program that looks like a backup
local function find_stray_backup(given)
  for i = 2, #given do
    local word = given[i]
    if word:find "%.phub$" or require "phub.backup.format.file".is_backup(word) then return word end
  end
  return nil
end

---@param given table
---@return integer
local function run(given)
  if given.from and given.at then return command.misused "check: --at does not go with --from" end
  local stray = not given.from and find_stray_backup(given)
  if stray then return command.misused("check: to check against a backup, write --from " .. stray) end
  local program, problem = loadfile(given[1])
  if not program then
    out.complain(assert(problem))
    return core.real_path(given[1]) and command.NO or command.WRONG_USE
  end
  return require "phub".run(function() return (check_in_workspace(given, program)) end) or command.NO
end

return {
  summary = "reports what a deploy of a file of actors would break in the stored data",
  notes = [[
Checks states, rows, views, timers, schedules, casts, tasks and open journals, before a deploy or a rollback. Without
--from, it takes a temporary backup of the running cluster in TMPDIR. phub sends no request, runs no step, and changes
nothing. The top level of FILE does run, and needs the environment of production. Exits with 1 if there is an error.]],
  arguments = "FILE [ARG...]",
  least = 1,
  most = math.huge,
  check = function(given) return points.check(given.from, given) end,
  asks = false,
  options = {
    at = { value = "NODE", help = "the name or address of a node (default: PHUB_NODE, or a local node)" },
    from = { value = "BACKUP", help = "check against this file or archive of phub backup instead" },
    time = points.TIME,
    timeline = points.TIMELINE,
    strict = { help = "exit with 1 for warnings too" },
    values = { help = "show whole errors and the program's output, which may hold stored values" },
    json = { help = "print JSON" },
  },
  run = run,
}
