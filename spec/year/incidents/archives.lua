-- An archiver that is killed at any moment. Each point that it leaves has all that was acknowledged before its attempt,
-- and nothing that was requested after its time.
local backup_file = require "phub.backup.format.file"
local catalog = require "phub.backup.archive.catalog"
local command = require "spec.year.world.command"
local core = require "phub.core"

local WRITES = 6

---@class year.archive
---@field path string
---@field keep string
---@field acknowledged table<string, table<integer, string[]>>  the logs, by the name of a point
---@field requested table<string, number>  the time, by entry

---@return table<string, string>  by id
local function read_states(event, found, point)
  local sorter <close> = core.entries_sorter()
  local description, problem = found:scan_chain(point, function(entries) sorter:add(entries) end)
  if not description then event.life:fail("safety: a point cannot be restored: %s", problem) end
  local full <close>, states = core.entries_sorter(), {}
  assert(backup_file.scan(found:path(point.name .. ".full"), function(entries) full:add(entries) end))
  repeat
    local entries = sorter:read()
    if entries ~= full:read() and not description.gaps then event.life:fail "safety: a point is not its backup" end
    backup_file.visit(entries or "", function(kind, id, a)
      if kind == "S" then states[id] = a end
    end)
  until not entries
  return states, description.gaps
end

local function check_point(event, archive, found, point)
  local life = event.life
  local states, gaps = read_states(event, found, point)
  for account = 1, event.settings.accounts do
    local state = states["account:" .. account] or ""
    for _, entry in ipairs(not gaps and archive.acknowledged[point.name][account] or {}) do
      if not state:find(entry, 1, true) then life:fail("silence: a point lacks %s of account %d", entry, account) end
    end
    for entry, time in pairs(archive.requested) do
      if time > point.time and state:find(entry, 1, true) then life:fail("safety: a point has the later %s", entry) end
    end
  end
end

local function check_points(event, archive, acknowledged)
  local found = catalog.read(archive.path)
  for _, point in ipairs(found and found.points or {}) do
    archive.acknowledged[point.name] = archive.acknowledged[point.name] or acknowledged
    check_point(event, archive, found, point)
  end
end

local function attempt(event, archive, node, kill_ms)
  local acknowledged = event.life.ledger:snapshot()
  local seconds = tostring(event.faults:allow(2000, 30) // 1000)
  local output = command(event.site, node, "backup", "--archive", archive.path, "--keep", archive.keep,
    "--timeout", seconds, { kill_ms = kill_ms })
  check_points(event, archive, acknowledged)
  event:check(not output.text:find "another cluster", "progress: an archive refuses its cluster")
  return output.code == 0, output.text
end

local function write(event, archive, id)
  event:sleep(event.random:around { 1, 10, 100 })
  archive.requested[("<%s>"):format(id)] = event.site.FIRST_TIME + event:now()
  event.life.ledger:call(event, event.random:between(1, event.settings.accounts), "note", id)
end

local function run(event, given)
  local archive = { path = ("%s/archive-%d"):format(event.site.root, event.number), keep = given.keep .. "ms",
    acknowledged = {}, requested = {} }
  event:depend_on_accounts()
  for round = 1, given.points do
    event:in_parallel(1 + WRITES, function(i)
      if i > 1 then return write(event, archive, ("%d.%d"):format(event.number, 10 * round + i)) end
      local first = event.site:running()[1]
      if first and event.random:one_in(2) then attempt(event, archive, first, event.random:around { 5, 20, 100 }) end
      event:persist("a point", function(node) return attempt(event, archive, node) end, 2 * event.PATIENCE)
    end)
    event:sleep(given.pause)
  end
end

---@type year.entry[]
return {
  {
    name = "archives",
    storage = "directories", -- as for backups
    rarity = 3,
    draw = function(random)
      return { points = random:between(2, 5), pause = random:around { 100, 5000 }, keep = random:pick { 200, 600000 } }
    end,
    run = run,
  },
}
