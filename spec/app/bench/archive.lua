-- What a point of an archive costs, with N / 2 actors of 1 KB on three nodes with directories: the sizes of a base and
-- of the point after keyed calls to N / 100 of them, and the CPU time and memory of the command that takes each.
local uv = require "luv"
local folders = require "spec.support.folders"
local new_cluster = require "spec.app.bench.aged.cluster"
local new_meter = require "spec.app.bench.meter"

local BATCH = 250
local TICKS_PER_SECOND = 100 -- in /proc

local function cpu_of_ended_children()
  local user, system = folders.read "/proc/self/stat":match(".*%)" .. (" %S+"):rep(13) .. " (%d+) (%d+)")
  return (tonumber(user) + tonumber(system)) / TICKS_PER_SECOND
end

local function size_of_point(archive, kind)
  local timeline = archive .. "/" .. folders.names(archive)[1]
  for _, name in ipairs(folders.names(timeline)) do
    if name:match "%.(%l+)$" == kind then return assert(uv.fs_stat(timeline .. "/" .. name)).size end
  end
  error("the archive has no file ." .. kind)
end

---@param kind "base"|"diff"
local function take_point(b, cluster, archive, actors, kind)
  local function row(name, what, unit, value)
    b:row { key = ("archive_%s_%s"):format(kind, name), what = what, nodes = 3, n = actors, unit = unit, value = value }
  end
  cluster:settle()
  local cpu_before = cpu_of_ended_children()
  local peak = cluster:command("backup", "--archive", archive)
  local cpu = cpu_of_ended_children() - cpu_before
  row("size", "size of a ." .. kind, "bytes", size_of_point(archive, kind))
  row("cpu", "... CPU time of the archiver", "s", cpu)
  row("memory", "... its peak memory", "bytes", peak)
end

return function(b)
  local meter <close> = new_meter()
  local cluster <close> = new_cluster("directories", meter, b.seconds)
  local archive = folders.new() .. "/archive"
  local actors = b.largest // 2
  cluster:run_job("fill_notes", actors, BATCH)
  take_point(b, cluster, archive, actors, "base")
  cluster:run_job("edit_notes", b.largest // 100, BATCH)
  take_point(b, cluster, archive, actors, "diff")
end
