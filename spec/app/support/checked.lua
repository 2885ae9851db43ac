-- For the specs of `phub check`: programs in files, backups of simulated clusters, and the command's reports.
local dkjson = require "dkjson"
local backup_file = require "phub.backup.format.file"
local core = require "phub.core"
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"

local checked = {}

core.expect_run() -- an export leaves a runnable process

local PRELUDE = 'local actor, http, process = require "phub.actor", require "phub.http", require "phub.process" '

--- Writes a program, whose lines keep their numbers.
function checked.program(text)
  local path = folders.new() .. "/app.lua"
  folders.write(path, PRELUDE .. text)
  return path
end

--- Simulated nodes do not run between the test's calls, so copies of their directories are of one instant.
function checked.backup(cluster)
  local path, copies = folders.new() .. "/backup.phub", {}
  local time = cluster[1]:run(function() return os.time() end)
  for number = 1, #cluster do copies[number] = folders.copy(cluster.actors.folder .. "/" .. number) end
  local writer <close> = assert(backup_file.create(path, "actors", time))
  local function write(entries) return writer:write(entries) end
  local _, children, states = assert(core.storage_export(write, table.unpack(copies)))
  assert(writer:finish(children, states))
  return path
end

--- The exit code, the output and the error output of `phub check`.
function checked.run(args, env)
  local process = gateway.phub({ "check", table.unpack(args) }, { env = env })
  return process:wait(3 * gateway.MS).code, process.out, process.errors
end

--- The report as JSON, with the fields `code` and `text`.
function checked.report(file, backup, ...)
  local code, text, errors = checked.run { file, "--from", backup, "--json", ... }
  local report = assert(dkjson.decode(text), text .. errors)
  report.code, report.text = code, text
  return report
end

return checked
