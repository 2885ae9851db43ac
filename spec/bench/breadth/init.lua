-- The public functions, clients and commands, each at a usual size and at ten times that: the CPU time for one item,
-- its growth, and a baseline where there is one. BREADTH="json rows" chooses groups. See doc/dev/bench.md.
--
-- Each group runs in a fresh OS process for each size. timing.lua says what a group is.
local json = require "dkjson"
local folders = require "spec.support.folders"
local os_process = require "spec.support.os_process"
local servers = require "spec.support.servers"
local summary = require "spec.bench.breadth.summary"

local LIMIT_MS, FACTOR = 600000, 10

-- Calls a function of timing.lua in an OS process, and returns the lines that it prints.
local function in_process(name, argument)
  local folder = folders.new()
  argument.folder = folder
  local process = os_process.lua(("require 'spec.bench.breadth.timing'.%s(...)"):format(name), {
    args = { json.encode(argument) }, name = argument.name,
    env = { XDG_RUNTIME_DIR = folder, PHUB_LOG = "error" },
  })
  assert(process:wait(LIMIT_MS).code == 0, process.errors)
  local lines = {}
  for line in process.out:gmatch "[^\n]+" do table.insert(lines, (assert(json.decode(line), line))) end
  return lines
end

local function choose_groups()
  local all, chosen, names = in_process("list", {}), {}, {}
  for _, group in ipairs(all) do table.insert(names, group.name) end
  for word in (os.getenv "BREADTH" or ""):gmatch "%S+" do
    local count = #chosen
    for _, group in ipairs(all) do
      if group.name == word then table.insert(chosen, group) end
    end
    assert(#chosen > count, ("no group '%s'; BREADTH takes some of: %s"):format(word, table.concat(names, " ")))
  end
  return #chosen > 0 and chosen or all
end

local Database = {}
Database.__index = Database

-- Adds an empty database to the arguments of a run. The server starts on first use.
function Database:add_to(run)
  self.server = self.server or servers.postgres()
  self.count = self.count + 1
  run.url = self.server:create("breadth" .. self.count)
  run.server_pid = self.server.process.pid
end

function Database:__close()
  if self.server then self.server:stop() end
end

-- Returns a row for each operation, with its cost at each size.
local function measure_group(group, sizes, database)
  local rows, by_name = {}, {}
  for column, n in ipairs(sizes) do
    local run = { name = group.name, n = n, is_largest = column == #sizes }
    if group.has_database then database:add_to(run) end
    for _, line in ipairs(in_process("run", run)) do
      local row = by_name[line.what]
      if not row then
        row = { group = group.name, what = line.what, costs = {} }
        by_name[line.what] = row
        table.insert(rows, row)
      end
      if line.baseline then
        row.baseline = { what = line.baseline, value = line.seconds }
      else
        row.costs[column] = line.seconds
      end
    end
  end
  return rows
end

return function(b)
  local database <close> = setmetatable({ count = 0 }, Database)
  local results, failures = summary.new(b), {}
  for _, group in ipairs(choose_groups()) do
    local sizes = { group.size, b.full and group.size * FACTOR or nil }
    local ok, rows = pcall(measure_group, group, sizes, database)
    if ok then
      results:add(group, sizes, rows)
    else
      table.insert(failures, ("%s: %s"):format(group.name, rows))
    end
  end
  results:finish()
  assert(#failures == 0, table.concat(failures, "\n"))
end
