-- Checks a program against a backup, in two passes (doc/dev/check_design.md).
local backup_file = require "phub.backup.format.file"
local batches = require "phub.app.command.check.batches"
local core = require "phub.core"
local effects = require "phub.app.command.check.effects"
local entries = require "phub.backup.format.entries"
local gaps = require "phub.backup.format.gaps"
local findings = require "phub.app.command.check.findings"
local lines = require "phub.app.command.check.lines"
local markers = require "phub.app.command.check.markers"
local progresses = require "phub.app.command.check.progress"
local queries = require "phub.app.command.check.queries"
local registry = require "phub.app.actor.base.registry"
local replays = require "phub.app.command.check.replays"
local report = require "phub.app.command.check.report"
local sandbox = require "phub.app.command.check.sandbox"
local scans = require "phub.app.command.check.scan"
local sorted_keys = require "phub.internal.sorted_keys"

local passes = {}

-- A backup notes its time in whole seconds, and before 0.6.0 shortly before its snapshot.
local MIN_LAG_MS, MAX_LAG_MS = 1000, 10000

---@class phub.check.input
---@field given table  the command line
---@field program function
---@field backup string  its path
---@field workspace string  a private directory
---@field hubs string[]  with a storage, in the cluster or the backup

---@param input phub.check.input
---@param progress phub.check.progress
---@return { time: integer, bytes: integer, gaps: phub.backup.gap[]? }
local function verify(input, progress)
  local bytes = 0
  local contents, problem = backup_file.scan(input.backup, function(block)
    bytes = bytes + #block
    progress:step()
    core.sleep(0)
  end, registry.HUB)
  if not contents then error(problem, 0) end
  if contents.hub ~= registry.HUB then
    error(("%s is a backup of hub %s, which has no actors"):format(input.backup, contents.hub), 0)
  end
  return { time = contents.time, bytes = bytes, gaps = contents.gaps }
end

---@param input phub.check.input
---@param progress phub.check.progress
---@param visitor phub.check.scan|phub.check.batches
local function read(input, progress, visitor)
  local function visit(kind, id, a, b)
    progress:step(id)
    visitor:visit(kind, id, a, b)
  end
  entries.each(input.backup, registry.HUB, visit, function(bytes) progress:advance(bytes) end)
end

--- Only running a child's start function would reveal its module, and so its `migrate_state`.
---@param input phub.check.input
---@return string[]
local function list_unchecked_hubs(input)
  local is_unchecked = {}
  for hub in pairs(sandbox.hubs) do is_unchecked[hub] = true end
  for _, hub in ipairs(input.hubs) do is_unchecked[hub] = true end
  is_unchecked[registry.HUB] = nil
  return sorted_keys(is_unchecked)
end

---@param input phub.check.input
---@param progress phub.check.progress
---@return phub.check.report
local function check(input, progress)
  local file = input.given[1]
  local backup = verify(input, progress)
  local taken_at = backup.time * 1000
  sandbox.set_clock(math.max(taken_at + MIN_LAG_MS, math.min(core.wall(), taken_at + MAX_LAG_MS)))

  progress:begin("loading the program", 1)
  effects.prepare()
  sandbox.load(input.program, file, { table.unpack(input.given, 2) })
  effects.forbid()

  progress:begin("checking the stored data", backup.bytes)
  local found = findings.new(file)
  local scan = scans.new(found)
  read(input, progress, scan)
  scan:finish()
  lines.check(found)
  queries.check(found)

  local census = markers.new(found)
  if next(scan.to_load) then
    progress:begin("collecting the journals", backup.bytes)
    local sorted <close> = batches.new(scan.to_load, input.workspace .. "/batches")
    read(input, progress, sorted)
    sorted:flush()
    progress:begin("replaying the journals", #sorted.pieces)
    replays.run({ found = found, census = census, progress = progress, directory = input.workspace .. "/hub" }, sorted)
  end
  census:finish()
  local result = report.new(found, backup.time, sandbox.variables, input.given)
  result.missing = backup.gaps
  result.unchecked_hubs = list_unchecked_hubs(input)
  return result
end

--- This OS process must not be a node, and cannot become one afterwards.
---@param input phub.check.input
---@return phub.check.report?
---@return string? problem
function passes.run(input)
  assert(not core.node_started(), "the hub of a check must not reach a cluster")
  if input.given.values then core.show_values() end
  local result, problem
  do
    local _ <close> = sandbox.enter(input.given.values == true) -- which mutes all output
    problem = progresses.supervise(function(progress) result = check(input, progress) end)
  end
  if result then gaps.warn(input.given.from or "the data of the cluster", result.missing) end
  return result, problem
end

return passes
