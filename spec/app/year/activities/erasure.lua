-- A customer is erased. Her marked data is then in no reply, backup or storage, and none of her requests runs again.
local actor = require "phub.actor"
local backup_file = require "phub.backup.format.file"
local backups = require "spec.app.year.checks.backups"
local folders = require "spec.support.folders"
local process = require "phub.process"
local thresholds = require "spec.app.year.thresholds"

local DAY = 86400000
local CLEANUP_MS = 180000 -- for cancels, receipts and caches
local CALM_WAITS, VERIFICATIONS = 20, 3

local function declare(app)
  local Patron = actor("patron", { rows = { letters = {} }, history = 3, sleep_after = app.settings.sleep_after })
  function Patron:move(id, account, mark, size)
    assert(app.Account(account):note(id .. " moved"))
    self.address = mark
    actor.rows "letters":put(mark, ("x"):rep(size) .. mark)
    actor.after(DAY, "get", mark)
    actor.task("remind", mark)
    return mark
  end
  function Patron.tasks.remind(_, mark)
    actor.step("look up", function() return mark end)
    process.sleep(DAY)
  end
  function Patron:get() return self.address or "nothing" end
  function Patron.erase(_, id, account)
    assert(app.Account(account):note(id .. " begun"))
    app.Account(account, { cast = true }):note(id .. " ended")
    actor.delete { erase = true }
    return "farewell"
  end
  actor("clerk", {}).erase = function(_, id, account) return assert(Patron(id):erase(id, account)) end
end

local function check_repetition(event, id, key, ms, ...)
  local arguments = { ... }
  local answer = event:with_actor(id):persist("a repeated request", function(node)
    local reply, err = event:try(node, id, key, "move", table.unpack(arguments))
    return reply or err.code == "refused" and err.reason, err
  end, ms)
  event:check(not answer or answer == "erased", "safety: the erased %s answers %s", id, answer)
end

local function has_been_calm(event, since)
  local faults = event.faults
  return faults:is_calm() and not next(faults.bad_disks) and event:punctual_since(since) >= CLEANUP_MS
end

-- A simulated node empties its write-ahead log only during a verification, and not while another event takes a backup.
local function find_in_files(event, mark)
  local site = event.site
  if event:command "verify".code ~= 0 or not has_been_calm(event, 0) then return nil end
  for _, node in ipairs(site:running()) do
    for _, name in ipairs { "hub.db", "hub.db-wal" } do
      if folders.read(site:path(node, name)):find(mark, 1, true) then return ("%s of node %d"):format(name, node) end
    end
  end
end

local function find_mark(event, mark)
  local site = event.site
  if event.settings.storage ~= "directories" then
    return site.cluster.world:database_contains(mark) and "the database"
  end
  local backup = backups.try(event, 1)
  if backup and backup_file.read(backup.path).entries:find(mark, 1, true) then return "a backup" end
  for _ = 1, VERIFICATIONS - 1 do
    if not find_in_files(event, mark) then return nil end
    event:sleep(event.random:between(1000, 10000))
  end
  return find_in_files(event, mark)
end

local function run(event, given)
  local name, began = tostring(event.number), event:now()
  local id, mark = "patron:" .. name, ("[address %s]"):format(name)
  if not event:call(id, "move " .. mark, "move", name, given.account, mark, given.size) then return end
  event:sleep(given.ms)
  local target, key = id, "erase " .. mark
  if given.is_indirect then target, key = "clerk:" .. name, "erase" end
  if not event:call(target, key, "erase", name, given.account) then return end
  event:await_change(given.ms)
  local key_ms = began + event.settings.key_lifetime // 2 - event:now()
  check_repetition(event, id, "move " .. mark, key_ms, name, given.account, mark, given.size)
  event:check(event:call(id, nil, "get") == "nothing", "safety: the erased %s is back", id)
  local erased_at = event:now()
  for _ = 1, CALM_WAITS do
    event:sleep(CLEANUP_MS)
    if has_been_calm(event, erased_at) then
      local place = find_mark(event, mark)
      return event:check(not place, "leak: the data of the erased %s is in %s", id, place)
    end
  end
end

---@type year.entry[]
return {
  {
    name = "erasing",
    rarity = 3,
    declare = declare,
    draw = function(random, settings)
      return { account = random:between(1, settings.accounts), size = thresholds.size(random),
        ms = thresholds.delay(random, settings), is_indirect = random:one_in(2) }
    end,
    run = run,
  },
}
