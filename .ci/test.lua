-- Runs C test programs and spec files, JOBS at a time (default: five for two cores), and closes with the
-- line `N passed, N failed`.
--
--   lua5.4 .ci/test.lua LOGDIR FILE...        a *_spec.lua goes to busted (BUSTED), anything else is run
--
-- The longest files start first. Their durations and CPU times are recorded in LOGDIR/durations.txt, and a new clone has
-- those of spec/durations.txt. SPEC_FOOTER is a line to print above the sums.
--
-- Both kinds speak TAP (cmocka and busted by themselves), and the sums are made of those lines. A
-- program that prints no plan, fewer results than planned, ends with another code than its results
-- say, outlives its time, trips a sanitizer or leaves a process behind counts as one failure more.
-- Skipped tests are named and counted above that line; with CI=true each is a failure.
--
-- Each file runs exactly once. A file that measures wall-clock time has a comment line `alone: the reason`, and runs
-- after the others with nothing beside it.
--
-- Each gets SPEC_TIMEOUT seconds (180); a file may ask for more with a line `-- timeout: 400`.
-- PHUB_SPEC_FULL=1 selects the long forms of the specs, which get ten times as long.
-- SAN=address or SAN=thread: core.so of that flavour is loaded into the stock interpreter, with the
-- compiler's runtime preloaded (and PRELOAD). VALGRIND=1: all runs under memcheck, interpreters that specs start
-- too. Either way there is more time, and specs wait longer (SPEC_SLOWER) for what they wait for.

local durations = dofile(".ci/durations.lua")

local LUA = os.getenv("LUA") or "lua5.4"
local BUSTED = os.getenv("BUSTED") or '"$(command -v busted)"'
local SAN = os.getenv("SAN") or ""
local CC = os.getenv("CC") or "gcc"
local IN_CI = os.getenv("CI") == "true"
local FOOTER = os.getenv("SPEC_FOOTER") or ""
local IS_FULL = os.getenv("PHUB_SPEC_FULL") ~= nil
local SEED = dofile("spec/support/seed.lua")
local PRELOAD = os.getenv("PRELOAD") ~= "" and os.getenv("PRELOAD") or nil
local VALGRIND = (os.getenv("VALGRIND") or "") ~= ""
local TIMEOUT = tonumber(os.getenv("SPEC_TIMEOUT")) or 180
local SLOWER = VALGRIND and 10 or SAN == "" and 1 or 3

local function quote(s)
  return "'" .. s:gsub("'", "'\\''") .. "'"
end

local function capture(command)
  local pipe <close> = assert(io.popen(command, "r"))
  return (pipe:read("a"):gsub("%s+$", ""))
end

local function read(path)
  local file <close> = io.open(path, "rb")
  return file and file:read("a") or ""
end

-- many specs wait most of the time; under valgrind they do not
local JOBS = math.tointeger(tonumber(os.getenv("JOBS")))
  or tonumber(capture("nproc")) * (VALGRIND and 2 or 5) // 2
local WRAPPER = capture("pwd") .. "/.ci/valgrind"
local TSAN_SUPPRESSIONS = capture("pwd") .. "/.ci/tsan.supp"

-- Environment of a program under test, as `env` arguments.
local function environment(logdir, source, is_spec, mark)
  local vars = { "PHUB_TEST_RUN=" .. mark, "CMOCKA_MESSAGE_OUTPUT=TAP", "SPEC_SLOWER=" .. SLOWER }
  local function add(name, value)
    vars[#vars + 1] = name .. "=" .. value
  end
  add("PHUB_FIRST_SEED", SEED) -- for every testing.seeds
  -- Most tests do without a storage and a secret on purpose. The manual and the examples have to run as for a user.
  local is_chosen = source:gsub("^spec/app/", "spec/"):find "^spec/manual/" and "" or "1"
  add("PHUB_IN_MEMORY", is_chosen)
  add("PHUB_GATEWAY_TRUST_LOCAL", is_chosen)
  -- Nodes find each other by name in this folder, and the command phub dials all that it finds there.
  local runtime_dir = ("%s/run.%s"):format(logdir, mark)
  assert(os.execute("mkdir -m 700 " .. quote(runtime_dir)))
  add("XDG_RUNTIME_DIR", runtime_dir)
  if VALGRIND or SAN ~= "" then add("PHUB_MALLOC", "libc") end -- the malloc that they watch
  if VALGRIND then
    add("LUA", WRAPPER)
    add("VALGRIND_LUA", LUA)
    add("VALGRIND_LOG", ("%s/sanitizer.%s.%%p"):format(logdir, mark))
  end
  if SAN ~= "" then
    local preload = {}
    -- specs look at memory: what was freed may not stay for long
    local options = ("halt_on_error=1:log_path=\"%s/sanitizer.%s\""):format(logdir, mark)
    add("ASAN_OPTIONS", options .. ":detect_leaks=" .. (is_spec and "0:quarantine_size_mb=4" or "1"))
    add("UBSAN_OPTIONS", options .. ":print_stacktrace=1")
    add("TSAN_OPTIONS", options .. (':suppressions="%s"'):format(TSAN_SUPPRESSIONS))
    if is_spec then
      local library = SAN == "thread" and "tsan" or "asan"
      local name = "lib" .. library .. ".so"
      if CC:find("clang", 1, true) then
        name = ("libclang_rt.%s-%s.so"):format(library, capture("uname -m"))
      end
      preload[1] = capture(CC .. " -print-file-name=" .. name)
    end
    preload[#preload + 1] = PRELOAD
    if #preload > 0 then add("LD_PRELOAD", table.concat(preload, ":")) end
  end
  for i, v in ipairs(vars) do
    vars[i] = quote(v)
  end
  return table.concat(vars, " ")
end

-- Pids of processes that carry the mark of a run in their environment.
local function marked(mark)
  local found = capture("grep -lsz '^PHUB_TEST_RUN=" .. mark .. "$' /proc/[0-9]*/environ")
  local pids = {}
  for pid in found:gmatch("/proc/(%d+)/") do
    pids[#pids + 1] = pid
  end
  return pids
end

local function left_behind(mark)
  local pids = marked(mark)
  for _ = 1, 10 do
    if #pids == 0 then return pids end
    os.execute("sleep 0.1")
    pids = marked(mark)
  end
  for _, pid in ipairs(pids) do
    os.execute("kill -9 " .. pid .. " 2>/dev/null")
  end
  return pids
end

-- Counts results; `planned` is nil when the output has no plan. cmocka writes a plan a group, and
-- marks a skipped test "not ok".
local function parse_tap(text)
  local r = { passed = 0, failed = 0, skipped = {} }
  for line in text:gmatch("[^\n]+") do
    local plan = line:match("^1%.%.(%d+)%s*$")
    local no, name = line:match("^(n?o?t? ?)ok %d+%s*(.*)$")
    if plan then
      r.planned = (r.planned or 0) + tonumber(plan)
    elseif no and (no == "" or no == "not ") then
      local skipped = name:match("# [Ss][Kk][Ii][Pp]%s*(.*)")
      if skipped then
        r.skipped[#r.skipped + 1] = skipped
      elseif no == "" then
        r.passed = r.passed + 1
      else
        r.failed = r.failed + 1
      end
    end
  end
  return r
end

local function command_of(file, seconds, env)
  local program = quote(file)
  if file:find("_spec%.lua$") then
    -- busted starts the interpreter it is told to use by system(), which TSan's runtime does not bear
    program = quote(VALGRIND and WRAPPER or LUA) .. " " .. BUSTED .. " --ignore-lua -v -o TAP "
      .. program
  elseif VALGRIND then
    program = quote(WRAPPER) .. " --program " .. program
  end
  return ("env %s timeout -k 5 %d %s"):format(env, seconds, program)
end

---@class job
---@field name string  the source file
---@field seconds integer  it may take
---@field alone boolean  no other file runs beside it
---@field place integer  in the order given
---@field expected number  seconds; a file without a record counts as the longest

local function new_job(file, logdir, serial)
  local is_spec = file:find("_spec%.lua$") ~= nil
  local source = is_spec and file or file:gsub("^build/[^/]+/test/", "") .. ".c"
  local job = { name = source, logdir = logdir }
  local text = "\n" .. read(source)
  job.seconds = SLOWER * (tonumber(text:match("\n[-/][-*] timeout: (%d+)")) or TIMEOUT)
  if IS_FULL then job.seconds = 10 * job.seconds end
  job.alone = text:find("\n[-/][-*] alone: ") ~= nil
  job.mark = logdir:match("[^/]+$") .. "." .. serial -- several may run at once on a machine
  job.log = logdir .. "/" .. source:gsub("/", "_") .. ".log"
  job.command = command_of(file, job.seconds, environment(logdir, source, is_spec, job.mark))
    .. " </dev/null >" .. quote(job.log) .. " 2>&1"
  return job
end

-- What AddressSanitizer says of a fork in a process with threads is no report.
local function reports_of(job)
  local text = capture("cat " .. quote(job.logdir) .. "/sanitizer." .. job.mark .. ".* 2>/dev/null")
  return (text:gsub("==%d+==Running thread %d+ was not suspended%. False leaks are possible%.\n?", ""))
end

local function result_of(job, code, seconds, cpu)
  local text = read(job.log)
  local r = parse_tap(text)
  r.name, r.text, r.seconds, r.cpu, r.problems = job.name, text, seconds, cpu, {}

  local function problem(...)
    r.problems[#r.problems + 1] = string.format(...)
  end
  local seen = r.passed + r.failed + #r.skipped
  if code == 124 or code == 137 then
    problem("did not end within %d s", job.seconds)
  elseif not r.planned then
    problem("ended with %d and without a plan of its tests", code)
  elseif seen ~= r.planned then
    problem("planned %d tests and reported %d", r.planned, seen)
  elseif code ~= 0 and r.failed == 0 then
    problem("ended with %d though no test failed", code)
  elseif seen == 0 then
    problem("holds no test")
  end
  local left = left_behind(job.mark)
  if #left > 0 then
    problem("left %d processes behind: %s", #left, table.concat(left, " "))
  end
  local reports = reports_of(job)
  if reports ~= "" then
    problem("a sanitizer reported:\n%s", reports)
  end
  return r
end

-- Runs a job, and reports its end by a line `number code seconds user-CPU system-CPU`.
local TIMED = [[
TIMEFORMAT="%%1R %%2U %%2S"
times=$({ time %s; } 2>&1)
echo "%d $? ${times##*$'\n'}"]]

local function write(path, text)
  local file <close> = assert(io.open(path, "w"))
  file:write(text)
end

--- Runs all, `most` at a time, and calls fn with the result of each as they end.
local function run_all(jobs, most, logdir, fn)
  local arguments = {}
  for i, job in ipairs(jobs) do
    local script = ("%s/job.%d"):format(logdir, i)
    write(script, TIMED:format(job.command, i))
    arguments[i] = script .. "\0"
  end
  write(logdir .. "/jobs", table.concat(arguments))
  local pipe <close> = assert(io.popen(("xargs -0 -r -n 1 -P %d bash <%s"):format(most, quote(logdir .. "/jobs"))))
  local told = 0
  for line in pipe:lines() do
    local with_points = line:gsub(",", ".") -- bash writes the locale's decimal separator
    local i, code, seconds, user, system = with_points:match("^(%d+) (%d+) (%S+) (%S+) (%S+)$")
    fn(result_of(jobs[tonumber(i)], tonumber(code), tonumber(seconds), tonumber(user) + tonumber(system)))
    told = told + 1
  end
  assert(told == #jobs, "tests were not run")
end

local function show(r)
  local bad = r.failed > 0 or #r.problems > 0 or (IN_CI and #r.skipped > 0)
  print(("%-6s %-52s %4d passed %3d failed %4.0f s %5.1f s CPU")
    :format(bad and "FAILED" or "ok", r.name, r.passed, r.failed, r.seconds, r.cpu))
  if bad then
    for line in r.text:gmatch("[^\n]+") do
      print("       | " .. line)
    end
  end
  for _, text in ipairs(r.problems) do
    print("       " .. r.name .. " " .. text)
  end
  io.stdout:flush()
end

-- Runs may overlap: each has a folder of its own, kept when something failed.
local logs = assert(arg[1], "usage: test.lua LOGDIR FILE...")
assert(os.execute("mkdir -p " .. quote(logs)))
local logdir = capture(("mktemp -d \"$(cd %s && pwd)\"/%s.XXXX"):format(quote(logs), os.date("%H%M%S")))
local passed, failed, skipped = 0, 0, {}
local jobs = {}
local record = logs .. "/durations.txt"
local known = durations.read("spec/durations.txt", record)
local measured = {}
for i = 2, #arg do
  local job = new_job(arg[i], logdir, i)
  job.place = i
  job.expected = known[job.name] and known[job.name].seconds or math.huge
  jobs[#jobs + 1] = job
end
table.sort(jobs, function(a, b) -- long ones first, so that none of them runs on when all others have ended
  if a.expected ~= b.expected then return a.expected > b.expected end
  return a.place < b.place
end)
local function count(r)
  show(r)
  measured[r.name] = { seconds = r.seconds, cpu = r.cpu }
  passed = passed + r.passed
  failed = failed + r.failed + #r.problems + (IN_CI and #r.skipped or 0)
  for _, name in ipairs(r.skipped) do
    skipped[#skipped + 1] = ("skipped: %s: %s"):format(r.name, name)
  end
end
local together, alone = {}, {}
for _, job in ipairs(jobs) do
  table.insert(job.alone and alone or together, job)
end
run_all(together, JOBS, logdir, count)
run_all(alone, 1, logdir, count)
local has_usual_speed = not VALGRIND and not IS_FULL
if has_usual_speed then durations.update(record, measured) end
if passed + failed == 0 then
  print("no test ran")
elseif failed > 0 then
  print("logs: " .. logdir)
else
  os.execute("rm -rf " .. quote(logdir))
end
if skipped[1] then
  print(table.concat(skipped, "\n"))
  print(("%d skipped%s"):format(#skipped, IN_CI and ", which CI counts as failed" or ""))
end
if FOOTER ~= "" then print(FOOTER) end
print(("%d passed, %d failed"):format(passed, failed))
os.exit(failed == 0 and passed > 0)
