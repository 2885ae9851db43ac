-- What earlier releases have stored opens whole, and their tasks and timers continue. The samples are over a year old.
-- timeout: 400
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"
local json = require "dkjson"
local servers = require "spec.support.servers"
local uv = require "luv"

local SAMPLES = "spec/app/samples/stored-%s/"

local EXPECTED = {
  members = 300,
  last = "member 300",
  counts = {
    opened = 1, interval = 1, cron = 1, timer = 1, asked = 6, ["1 4 9 16 25 36"] = 1,
    ["short began"] = 1, ["short ended"] = 1, ["long began"] = 1,
  },
}

local function phub(...)
  local command = gateway.phub { ... }
  assert.same({ code = 0 }, command:wait(gateway.MS), command.out .. command.errors)
  return command.out
end

local function serve(release, storage)
  return gateway.serve(SAMPLES:format(release) .. "app.lua", { storage = storage }):await_ready()
end

local function await_reply(node, expected, ...)
  local args = { "call", "--json", "--timeout", "60", "--at", node.name, ... }
  eventually(function() return assert.equal(expected, (json.decode(phub(table.unpack(args))))) end, gateway.MS)
end

local function await_casts(node, count)
  local numbers = {}
  for i = 1, count do numbers[i] = i end
  for _, inbox in ipairs { "inbox:a", "inbox:b" } do await_reply(node, table.concat(numbers, " "), inbox, "list") end
end

local function check_casts_and_reads(node)
  await_casts(node, 30)
  await_reply(node, 5, "order:empty", "get")
  await_reply(node, 7, "order:absent", "get")
  await_reply(node, "1 1", "inbox:payments", "list")
  phub("call", "--timeout", "60", "--at", node.name, "sender:1", "send", "5")
  await_casts(node, 35)
end

local function check_calls_at_once(node)
  await_reply(node, true, "tour:1", "get")
  await_reply(node, "1", "inbox:seats", "list")
  await_reply(node, "11", "inbox:rooms", "list")
end

local function check_loop_over_tables(node)
  await_reply(node, true, "route:1", "get")
  await_reply(node, "1 5 6 3 2 4", "inbox:stops", "list") -- the order of an uninterrupted run in 0.8.0
end

local function check_limits(node)
  eventually(function() -- nothing has asked for a permit, so only its stored spec can start this limiter
    return assert.matches("_limit:stamps runs on", phub("why", "--at", node.name, "_limit:stamps"))
  end, gateway.MS)
  await_reply(node, "stamped", "office:1", "stamp")
  await_reply(node, "letter 1, letter 2", "notes:letters", "list")
end

local function check_waits(node)
  await_reply(node, "submitted, waited, timeout", "notes:overdue", "list")
  await_reply(node, "submitted, waited, it is granted", "notes:decided", "list")
  await_reply(node, "submitted", "notes:open", "list")
  await_reply(node, true, "request:open", "decide", '"late"')
  await_reply(node, "submitted, waited, it is late", "notes:open", "list")
end

-- What a replay in each release makes of its journals. Later rules apply only to later runs.
local OUTCOMES = {
  ["0.9.0"] = {
    steps = "recorded assigned",
    upvalue = "unset",
    alias = "labelled",
    rows = "100 rows",
    reason = "false nil",
    null = '{"name":"ann"}',
    addresses = "2 steps",
  },
  ["0.10.0"] = {
    steps = "recorded assigned",
    upvalue = "set",
    alias = "labelled shipped",
    rows = "101 rows",
    reason = "nil refused: bank:charge has refused the call (declined)",
    null = '{"name":"ann","phone":null}',
  },
}

local function check_journals(node, release)
  local outcomes = OUTCOMES[release]
  local jobs = 1 -- job:key
  for name, outcome in pairs(outcomes) do
    await_reply(node, outcome, "job:" .. name, "get")
    jobs = jobs + 1
  end
  await_reply(node, ("worked"):rep(jobs, ", "), "notes:jobs", "list")
  await_reply(node, outcomes.rows, "notes:rows", "list")
  await_reply(node, outcomes.null, "notes:null", "list")
  await_reply(node, "began", "notes:key", "list")

  local is_stored_key = {}
  for key in io.lines(SAMPLES:format(release) .. "keys.txt") do is_stored_key[key] = true end
  eventually(function()
    local key = json.decode(phub("call", "--json", "--at", node.name, "job:key", "get"))
    return is_stored_key[key], key
  end, gateway.MS)
end

-- The casts of a task of 0.10.0 stay in its journal through sleeps, steps and calls to other actors.
local function check_unsent_casts(node)
  await_reply(node, "awake", "notes:lasting awake", "list")
  await_reply(node, "welcome, tips", "notes:ending", "list")
  eventually(function() return node.process.errors:find "has refused the task refusing" end, gateway.MS)
  await_reply(node, "", "notes:refusing", "list")
  await_reply(node, "", "notes:lasting", "list")
  await_reply(node, true, "campaign:lasting", "cancel")
  await_reply(node, "welcome, tips", "notes:lasting", "list")
end

local CHORES = {
  unnamed = "charged shipped",
  unsettled = "settled",
  find = "lamp vase of 3", -- a new find would lack the lamp
  schedules = "scheduled",
  loop = "refused",
}

local function check_chores(node)
  for name, outcome in pairs(CHORES) do await_reply(node, outcome, "chore:" .. name, "get") end
  await_reply(node, ("worked"):rep(5, ", "), "notes:chores", "list")
  await_reply(node, "began", "notes:unsettled", "list")
  await_reply(node, 1, "till:main", "count_keys")
  await_reply(node, "", "notes:loop", "list")
end

-- Each commits the recorded price. Its change to a listed row is dropped, and its cleared default returns.
local function check_runs_without_effects(node)
  for _, name in ipairs { "listed", "refused", "cleared", "unnamed" } do
    await_reply(node, "price 30, coupon 10, bill open", "cart:" .. name, "get")
  end
end

-- As text, 0.10.0 would come before 0.9.0.
local function minor_of(release) return tonumber(release:match "^0%.(%d+)") end

local function check(release, storage)
  local minor = minor_of(release)
  local node = serve(release, storage)
  local function call(...)
    return (json.decode(phub("call", "--json", "--timeout", "60", "--at", node.name, "club:chess", ...)))
  end
  eventually(function() return assert.same(EXPECTED, call "report") end, gateway.MS)
  assert.equal(1, call("open", "--key", "opening"))
  if minor >= 5 then
    assert.equal("1\n", phub("call", "--timeout", "60", "--at", node.name, "locker:1", "fill", "--key", "filling"))
    assert.equal("2\n", phub("call", "--timeout", "60", "--at", node.name, "locker:1", "fill"))
  end
  if minor >= 6 then check_casts_and_reads(node) end
  if minor >= 7 then check_calls_at_once(node) end
  if minor >= 8 then check_loop_over_tables(node) end
  if minor >= 9 then
    check_limits(node)
    check_waits(node)
    check_journals(node, release)
  end
  if minor >= 10 then
    check_unsent_casts(node)
    check_chores(node)
    check_runs_without_effects(node)
  end
  phub("status", "--at", node.name)
  assert.is_true(call "end_long_trial")
  assert.same(EXPECTED, call "report")
  node.process:kill()
end

local function copy_directory(release)
  local folder = folders.new()
  local names = minor_of(release) >= 10 and { "hub.db", "state-fields" } or { "hub.db" }
  for _, name in ipairs(names) do
    folders.write(folder .. "/" .. name, folders.read(SAMPLES:format(release) .. name))
  end
  return folder
end

local function restore(source, ...)
  local folder = folders.new()
  phub("restore", source, "--storage", folder, ...)
  return folder
end

local postgres

setup(function()
  postgres = servers.postgres()
  postgres:sql "create table empty as select 5 as price; create table absent as select 7 as price"
  uv.os_setenv("SAMPLE_DATABASE", postgres.url)
end)

teardown(function()
  postgres:stop()
  gateway.finish()
end)

for number, release in ipairs { "0.4.0", "0.5.0", "0.6.0", "0.7.0", "0.8.0", "0.9.0", "0.10.0" } do
  local samples = SAMPLES:format(release)

  describe(("rows, keys, schedules and tasks of %s continue"):format(release), function()
    it("from a directory", function() check(release, copy_directory(release)) end)

    it("from a backup", function() check(release, restore(samples .. "backup.phub")) end)

    it("from PostgreSQL", function()
      local name = "sample" .. number
      local url = postgres:create(name)
      postgres:sql(folders.read(samples .. "phub.sql"), name)
      check(release, url)
    end)
  end)
end

it("a suspended run of 0.10.0 keeps the results of its finds after their maps have been rewritten as lists", function()
  local text = folders.read(SAMPLES:format "0.10.0" .. "app.lua")
    :gsub('{ status = "open", price = %b{} }', '{ { "status", "=", "open" }, { "price", ">=", 10 } }')
    :gsub('{ status = "open" } }%)', '{ { "status", "=", "open" } } })')
  assert.not_matches("where = { status", text)
  local file = folders.new() .. "/app.lua"
  folders.write(file, text)
  local node = gateway.serve(file, { storage = copy_directory "0.10.0" }):await_ready()
  await_reply(node, CHORES.find, "chore:find", "get")
  node.process:kill()
end)

local BEFORE_ORDERS = {
  ["0.6.0"] = "2025-11-25T12:00:11Z",
  ["0.7.0"] = "2025-11-25T12:00:04.4Z",
  ["0.8.0"] = "2025-11-25T12:00:06Z",
  ["0.9.0"] = "2025-11-25T12:00:05Z",
  ["0.10.0"] = "2025-11-25T12:00:10Z",
}

for release, before_orders in pairs(BEFORE_ORDERS) do
  describe("an archive of " .. release, function()
    local ARCHIVE = SAMPLES:format(release) .. "archive"

    it("is restored", function() check(release, restore(ARCHIVE)) end)

    it("takes further points, and keeps its earlier ones", function()
      local archive = folders.new() .. "/archive"
      assert(os.execute(("cp -r %s %q"):format(ARCHIVE, archive)))
      local node = serve(release, copy_directory(release))
      check_casts_and_reads(node)
      phub("backup", "--at", node.name, "--archive", archive)
      await_casts(serve(release, restore(archive)), 35)

      node = serve(release, restore(archive, "--time", before_orders))
      await_casts(node, 30)
      await_reply(node, "", "inbox:payments", "list")
    end)
  end)
end
