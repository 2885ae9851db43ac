-- An archiver that is killed at any moment. Each point that it leaves has all that was acknowledged before its attempt,
-- and nothing that was requested after its time. `phub archive changes` lists each account that has changed.
local actor = require "phub.actor"
local audit = require "spec.app.year.checks.audit"
local backup_file = require "phub.backup.format.file"
local catalog = require "phub.backup.archive.catalog"
local command = require "spec.app.year.world.command"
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

local function check_changes(event, archive)
  local found = catalog.read(archive.path)
  if not found or not found.points[1] then return end -- a fault has outlasted all attempts
  local first, last = found.points[1], found.points[#found.points]
  local old, new = read_states(event, found, first), read_states(event, found, last)
  local listing = command(event.site, nil, "archive", "changes", archive.path, "--since", first.name)
  if listing.code ~= 0 then event.life:fail("progress: the changes are not listed: %s", listing.text) end
  for account = 1, event.settings.accounts do
    local id = "account:" .. account
    local is_listed = listing.stdout:find(" " .. id .. "\n", 1, true)
    for entry in pairs(archive.requested) do
      local is_added = (new[id] or ""):find(entry, 1, true) and not (old[id] or ""):find(entry, 1, true)
      if is_added and not is_listed then event.life:fail("silence: the changes lack %s of %s", entry, id) end
    end
  end
  local trial = command(event.site, nil, "restore", archive.path, "--dry-run")
  if trial.code ~= 0 or trial.stdout:find "unreadable" then
    event.life:fail("progress: a dry run cannot count the pending work: %s", trial.text)
  end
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
  check_changes(event, archive)
end

local function declare_tenant(app)
  local Tenant = actor("tenant", { sleep_after = app.settings.sleep_after })
  function Tenant:set(plan) self.plan = plan end
  function Tenant:get() return self.plan or "nothing" end
  function Tenant.close() actor.delete() end
end

-- Of two actors, one is deleted and then erased by its id. A restore of their type brings back only that one.
local function undo_deletion(event, given)
  if event.faults.is_beyond_promise then event:skip() end
  local path = ("%s/archive-%d"):format(event.site.root, event.number)
  local gone, kept = ("tenant:%d.1"):format(event.number), ("tenant:%d.2"):format(event.number)
  event:call(gone, "set", "set", "old")
  event:call(kept, nil, "set", "old")
  if event:command("backup", "--archive", path).code ~= 0 then event:skip() end -- a loss may be unaccepted
  event:call(gone, nil, "close")
  event:call(kept, nil, "set", "new")
  event:sleep(given.pause)
  local erasure = event:command("each", gone, "--delete", "--erase", "--yes", "--file", path .. ".job")
  event:check(erasure.code == 0, "progress: the deleted %s cannot be erased: %s", gone, erasure.text)
  local unconfirmed = event:command("restore", path, "--yes", "--only", "tenant")
  event:check(unconfirmed.code ~= 0, "safety: a restore of its type has revived %s without --revive", gone)
  audit.succeed(event, "restore", path, "--yes", "--replace", "--revive", "--only", "tenant")
  event:check(event:call(gone, nil, "get") == "old", "silence: a restore of its type has left out %s", gone)
  event:check(event:call(kept, nil, "get") == "new", "safety: a restore of its type has overwritten %s", kept)
end

---@type year.entry[]
return {
  {
    name = "restores of a type",
    storage = "directories",
    rarity = 5,
    is_exclusive = true,
    declare = declare_tenant,
    draw = function(random) return { pause = random:around { 10, 5000 } } end,
    run = undo_deletion,
  },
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
