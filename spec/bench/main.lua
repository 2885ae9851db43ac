-- Measures phub: prints a table and writes it as JSON. See doc/dev/bench.md.
--
--   make bench [N=1000] [ONLY="start reads"] [AGAINST=revision]
--
-- Ends with 1 when something did not work; a slow figure is told and fails nothing.
local uv = require "luv"
local folders = require "spec.support.folders"
local os_process = require "spec.support.os_process"
local bench = require "spec.bench.bench"
local measure = require "spec.bench.measure"
local report = require "spec.bench.report"

local SECTIONS = {
  "start", "pauses", "single", "reads", "change", "move", "memory", "growth", "calls", "messages", "tls", "preempt",
  "idle", "sockets", "outer", "offload", "topics", "durable", "sleep", "outages", "command", "segments",
  "encryption", "breadth",
}
if package.searchpath("spec.app.bench.sections", package.path) then
  for _, name in ipairs((require "spec.app.bench.sections")) do table.insert(SECTIONS, name) end
end
local ROUNDS = 3 -- of each section, with AGAINST

local largest = math.tointeger(tonumber(os.getenv "N" or 100000))
local only = os.getenv "ONLY" or ""
local path = os.getenv "BENCH_JSON" or "build/bench.json"
local against, against_tree = os.getenv "AGAINST" or "", os.getenv "AGAINST_TREE"

local function wanted(name)
  return only == "" or (" " .. only .. " "):find(" " .. name .. " ", 1, true) ~= nil
end

local function read(file)
  local f <close> = io.open(file)
  return f and f:read "a" or ""
end

local function load_average()
  return (uv.loadavg())
end

-- Runs a section, and removes the processes and folders that a failure leaves behind. Returns the error, if any.
local function attempt(b, name)
  local ok, err = xpcall(require(bench.module_name(name)), debug.traceback, b)
  local ended, left = pcall(os_process.finish)
  folders.remove()
  if not ok then return err end
  if not ended then return left end
end

-- The same with the other revision's modules in every OS process that the section starts.
local function attempt_against(other, name)
  local lua_path, lua_cpath = assert(os.getenv "LUA_PATH"), assert(os.getenv "LUA_CPATH")
  uv.os_setenv("LUA_PATH", ("%s/lua/?.lua;%s/lua/?/init.lua;;"):format(against_tree, against_tree))
  uv.os_setenv("LUA_CPATH", against_tree .. "/build/release/?.so;;")
  local err = attempt(other, name)
  uv.os_setenv("LUA_PATH", lua_path)
  uv.os_setenv("LUA_CPATH", lua_cpath)
  return err
end

-- The revisions alternate, and take turns to go first. Only this tree's last round prints, with the medians of all.
-- An older revision may lack what a section measures, so its errors fail nothing.
local function alternate(b, other, name)
  local rehearsal = setmetatable({ report = b.report.earlier }, { __index = b })
  for round = 1, ROUNDS do
    local goes_first = (ROUNDS - round) % 2 == 1
    local err = goes_first and attempt(rehearsal, name)
    local other_err = not err and attempt_against(other, name)
    if other_err then
      b.report:print(("%s did not complete this section: %s"):format(against, other_err:match "[^\n]*"))
      break
    end
    if not goes_first and round < ROUNDS then err = attempt(rehearsal, name) end
    if err then return err end
  end
  return attempt(b, name)
end

local function run(b, other, name)
  b.report:print(("-- %s (load %.2f)"):format(name, load_average()))
  local err
  if other then err = alternate(b, other, name) else err = attempt(b, name) end
  if err then b.report:print(("FAILED  %s: %s"):format(name, err)) end
  return not err
end

if not largest or largest < 1000 then
  io.stderr:write("bench: N is the largest number of children, 1000 or more\n")
  os.exit(2)
end

for name in only:gmatch "%S+" do
  if name ~= "machine" and not (" " .. table.concat(SECTIONS, " ") .. " "):find(" " .. name .. " ", 1, true) then
    io.stderr:write(("bench: no section '%s'; ONLY takes some of: %s\n"):format(name, table.concat(SECTIONS, " ")))
    os.exit(2)
  end
end

local other = against ~= "" and bench.new(largest, report.new { revision = against }) or nil
local b = bench.new(largest, report.new { against = other and other.report })
local began, load_before, failed = measure.now(), load_average(), {}
b.report:header()
for _, name in ipairs { "machine", table.unpack(SECTIONS) } do
  if name == "machine" or wanted(name) then
    if not run(b, other, name) then failed[#failed + 1] = name end
    if name == "machine" and #failed > 0 then break end
  end
end
b.report:print_checks()
local seconds = measure.now() - began
b.report:write(path, {
  date = os.date "!%Y-%m-%dT%H:%M:%SZ", seconds = seconds, largest = largest, lua = _VERSION,
  against = other and against,
  cpu = read "/proc/cpuinfo":match "model name%s*:%s*([^\n]+)",
  cores = select(2, read "/proc/cpuinfo":gsub("processor%s*:", "")),
  load = { before = load_before, after = load_average() }, failed = failed,
})
b.report:print(("\n%.0f s, load %.2f before and %.2f after; %s"):format(seconds, load_before,
  load_average(), path))
for _, name in ipairs(failed) do b.report:print("FAILED  " .. name) end
os.exit(#failed == 0)
