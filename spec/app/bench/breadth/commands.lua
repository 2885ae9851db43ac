-- The subcommands of `phub`. Each figure has the CPU time of the command and of the node.
local os_process = require "spec.support.os_process"
local served = require "spec.app.bench.breadth.served"
local timing = require "spec.bench.breadth.timing"

local LIMIT_MS, BATCH = 600000, 100

-- Runs a line in the run's folder, and returns its CPU time.
local function run(line)
  local script = ('phub() { %s %s/lua/bin/phub "$@"; }; phub %s; code=$?; times >&2; exit $code'):format(
    os_process.interpreter(), require "luv".cwd(), line:find ">" and line or line .. " >/dev/null")
  local shell = os_process.start("bash", { args = { "-c", script }, cwd = timing.folder })
  assert(shell:wait(LIMIT_MS).code == 0, line .. ": " .. shell.errors)
  local user_minutes, user, system_minutes, system = shell.errors:match "(%d+)m([%d.]+)s (%d+)m([%d.]+)s\n$"
  return 60 * (user_minutes + system_minutes) + user + system
end

local function time(line, items, what)
  local own
  local others = timing.cost(function() own = run(line) end)
  timing.report(what or line .. (items == 1 and ", a call" or ""), (own + others) / items)
end

local function fill(node, n)
  for first = 0, n - 1, BATCH do
    assert(node:post("/admin/a/fill", { first = first, count = BATCH }) == 200)
  end
end

local SECOND_HUB = [[
local note = {}
function note.start() return phub.gen_server.start_link(note) end
function note.init() return { text = "hello" } end
function note.handle_call(state) return state.text end
function note.handle_cast() end
package.loaded.note = note
actor.on_start(function()
  assert(phub.start_link { hub_id = "notes", storage = %q })
  local specs = {}
  for i = 1, %d do specs[i] = { id = "note" .. i, start = { "note", "start" }, durable = true } end
  assert(phub.start_children("notes", specs, { awaitable = true, timeout = 600000 }):await().status == "ok")
end)
]]

local function commands(n)
  served.run(served.APPLICATION, {}, function(node)
    fill(node, n)
    for _, line in ipairs { "status", "ready", "why lot:1", "inspect lot:1", "history lot:1", "logs", "state get lot:1",
      "call lot:1 offer 5", "cast lot:1 offer 5", "restart lot:1", "find lot --limit 10" } do
      time(line, 1)
    end
    for _, line in ipairs { "ps", "ps --json", "ps --processes", "ps --large", "ps --stored", "find lot --count",
      "find lot", "find lot --order price --csv", "state export", "check app.lua", "each lot --call touch --yes",
      "backup all.backup", "verify all.backup", "backup --archive archive", "archive list archive",
      "restore all.backup --storage restored --yes" } do
      time(line, n)
    end
    if not timing.storage:find "^postgres" then time("verify", n) end
    run("call --timeout 600 admin:large grow " .. n)
    time("state get admin:large >large.json", n, "state get, an entry and a row")
    time("state set admin:large <large.json", n, "state set, an entry and a row")
    time("each lot --delete --yes", n)
  end)
end

local function joint_backup(n)
  served.run(served.APPLICATION .. SECOND_HUB:format(timing.folder .. "/notes", n), {}, function(node)
    fill(node, n)
    run "call --hub notes --timeout 600 note1 text"
    time("start --hub notes --durable another note start", 1, "start, a call")
    time("stop --hub notes --yes another", 1, "stop, a call")
    time("backup both.backup", 2 * n, "backup of two hubs")
    time("verify both.backup", 2 * n, "verify of that backup")
    time("restore both.backup --storage actors=restored --storage notes=restored-notes --yes", 2 * n, "restore of it")
  end)
end

local TYPES = [[
for i = 1, %d do
  local Type = require "phub.actor"("type" .. i, { state = { n = 0 }, allow = function() return true end,
    public = { add = "items: { sku: string, count: integer }[] -> integer" } })
  function Type:add(items) self.n = self.n + #items return self.n end
end]]

local function tools(n)
  timing.write("app.lua", TYPES:format(n))
  time("types app.lua", n)
  time("types --lua app.lua", n)
  time("simulate --runs 1 app.lua", n)
  time("new project", 1)
  time("completion", 1)
end

return {
  { name = "commands", counts = "actors", size = 500, run = commands, is_plain = true },
  { name = "commands-postgres", counts = "actors", size = 500, run = commands, is_plain = true, has_database = true },
  { name = "backup", counts = "children of each hub", size = 500, run = joint_backup, is_plain = true },
  { name = "tools", counts = "types", size = 5, run = tools, is_plain = true },
}
