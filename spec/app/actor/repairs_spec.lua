-- skip: thread valgrind (real nodes and PostgreSQL)
-- timeout: 400
-- Grouped problems, `phub abandon`, `phub each` and `phub restore --only`, on real nodes with each storage.
local backup_file = require "phub.backup.format.file"
local core = require "phub.core"
local dkjson = require "dkjson"
local entries = require "phub.backup.format.entries"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"
local servers = require "spec.support.servers"

local APP, MS, DAY = "spec/app/support/repaired.lua", gateway.MS, 86400000

local nodes, dir, postgres

local function begin(line)
  local words, names = {}, {}
  for word in line:gsub("DIR", dir):gmatch "%S+" do table.insert(words, word) end
  for _, node in ipairs(nodes) do
    if node.process:is_running() then table.insert(names, node.name) end
  end
  return gateway.phub(words, { env = { PHUB_NODE = table.concat(names, ",") } })
end

local function finish(process, code, input)
  if input then process:write(input) else process:close_stdin() end
  local result = process:wait(2 * MS)
  if code then assert.equal(code, result.code, process.out .. process.errors) end
  return process.out .. process.errors
end

local function phub(line, code) return finish(begin(line), code or 0) end

local function await(line, pattern)
  return eventually(function()
    local text = finish(begin(line))
    return text:find(pattern) and text, text
  end, MS)
end

local function asking(line)
  local process = begin(line)
  process:expect_error("%[y/N%]", MS)
  return process
end

local function get(id) return dkjson.decode(phub("state get " .. id)) end

local function count(query) return tonumber(phub("find --count " .. query)) end

local function for_all(arguments) phub("call --timeout 60 all:1 call " .. arguments) end

local function read(name)
  local file <close> = io.open(dir .. "/" .. name)
  return file and file:read "a" or ""
end

local function deploy()
  nodes[1].process:kill()
  nodes[1].within = { "env", "RELEASE=2" }
  nodes[1]:start():await_ready()
end

-- Makes a backup look as if it had been taken 800 days ago.
local function age(path)
  local parts = {}
  local contents = assert(backup_file.read(path))
  entries.visit_complete(contents.entries, function(kind, id, a, b)
    local timer = kind == entries.RECORD and select(2, entries.timer_of(a, b))
    if timer then timer[3] = timer[3] - 800 * DAY end
    table.insert(parts, entries.pack(kind, id, a, timer and core.state_pack(timer) or b))
  end)
  local writer = assert(backup_file.create(path, contents.hub, contents.time))
  assert(writer:write(table.concat(parts)) and writer:finish(contents.children, contents.states))
end

local function assert_same_timers(expected, actual)
  for name in pairs(actual) do assert(expected[name], name) end
  for name, timer in pairs(expected) do
    assert.equal(timer.every, assert(actual[name], name).every)
    assert.near(timer.due, actual[name].due, 250)
  end
end

for _, kind in ipairs { "directories", "PostgreSQL" } do
  describe("repairs with " .. kind, function()
    local storage

    before_each(function()
      dir = folders.new()
      postgres = kind == "PostgreSQL" and servers.postgres() or nil
      storage = postgres and postgres:create "repairs"
    end)

    after_each(function()
      if postgres then postgres:stop() end
      gateway.finish()
    end)

    local function serve()
      nodes = { gateway.serve(APP, { storage = storage }) }
      nodes[1]:await_ready()
    end

    it("act once on the confirmed actors, and on no later ones", function()
      serve()
      for_all "customer 6 sign_up acme"
      for_all "coupon 3 sign_up acme"
      phub "call --key k voucher:1 sign_up acme"
      phub "call voucher:2 sign_up other"
      phub "call customer:other sign_up other"
      assert.matches("6 actors.*nothing was changed", phub("each customer tenant=acme --delete", 1))
      assert.matches("grant", phub("each customer --yes --call grnt 5", 1))
      phub("each customer --delete --call grant", 2)

      phub "call customer:1 set is_broken true"
      phub "call customer:2 set is_frozen true"
      local calling = asking "each customer tenant=acme --file DIR/calls --call grant 5"
      phub "call customer:3 close"
      local said = finish(calling, 1, "Yes\n")
      assert.matches("3 of 6 actors called, 1 no longer there, 1 refused, 1 failed", said)
      assert.matches("customer:1: [^\n]*cannot grant", said)
      assert.matches("customer:1 has failed in the method `customer.grant` at %S+repaired.lua:%d+: can", phub "status")
      phub "call customer:1 set is_broken false"
      folders.write(dir .. "/calls", read "calls":gsub("\ndone[^\n]*", "") .. "done customer:1")
      assert.matches("4 of 6 actors called", phub("each --resume DIR/calls --yes", 1))
      assert.same({ 4, 6 }, { count "customer credit=5", count "customer" })
      folders.write(dir .. "/calls", (read "calls":gsub("(\nkey %x+) %d+", "%1 " .. os.time() - 86400)))
      assert.matches("key has expired", phub("each --resume DIR/calls --yes", 1))

      local deleting = asking "each customer tenant=acme --delete --file DIR/deletes"
      phub "call customer:4 close" -- its process stays for its keys
      phub "stop customer:5 --yes"
      for name = 3, 5 do phub(("call customer:%d sign_up acme"):format(name)) end
      deploy()
      assert.matches("3 of 5 actors deleted, 2 created again", finish(deleting, 0, "y\n"))
      assert.equal(4, count "customer")
      assert.matches("4 of 4 actors deleted", phub "each customer --delete --yes --file DIR/rest")
      assert.matches("3 of 3 actors deleted", phub "each coupon --delete --yes --file DIR/coupons")
      assert.matches("voucher:2\n", phub "each voucher tenant=other --delete --yes --file DIR/voucher")
      assert.matches("1 of 1 actor deleted", phub "each voucher --delete --yes --file DIR/vouchers")
      assert.not_matches("[cv]ou[pc]", phub "state export" .. phub "ps --all")
      assert.matches("no actor type coupon", phub("each coupon --delete --yes", 1))
    end)

    it("erase actors from the storage and from later backups, also after a resume", function()
      local function is_stored(text)
        if not postgres then return (read "data/hub.db" .. read "data/hub.db-wal"):find(text) ~= nil end
        local query = "set bytea_output = escape; table phub.child; table phub.record; table phub.fields"
        return postgres:sql(query, "repairs"):find(text) ~= nil
      end
      storage = storage or dir .. "/data"
      serve()
      phub "call --key Quince customer:ann sign_up Quince"
      phub "call --key Walnut customer:bob sign_up Walnut"
      phub("each customer --erase --call close", 2)
      assert.matches("1 of 1 actor erased", phub "each customer tenant=Quince --delete --erase --yes --file DIR/ann")
      assert.matches("\nerase %.\n", read "ann")
      phub "backup DIR/backup"
      assert.not_matches("Quince", read "backup")
      assert.matches("refused.*erased", phub("call --key Quince customer:ann sign_up Quince", 1))

      phub "each customer --delete --yes --file DIR/bob"
      eventually(function() return is_stored "Walnut" and not is_stored "Quince" end, MS)
      folders.write(dir .. "/bob", (read "bob":gsub("\ndone[^\n]*", ""):gsub("\ndelete ", "\nerase ")))
      phub "each --resume DIR/bob --yes"
      assert.matches("refused.*erased", phub("call --key Walnut customer:bob sign_up Walnut", 1))

      phub "call --key Almond customer:cy sign_up Almond"
      phub "each customer --delete --yes --file DIR/cy"
      assert.matches("3 of 3 actors erased", phub "each customer --delete --erase --yes --file DIR/deleted")
      assert.matches("refused.*erased", phub("call --key Almond customer:cy sign_up Almond", 1))
    end)

    it("bring an actor back with its rows, history and timers, and without its tasks", function()
      serve()
      phub "call customer:ann note 3 100000"
      phub "call customer:ann subscribe"
      local task = await("why customer:ann", "_task.*waiting"):match "_task[^,]*"
      assert.matches("belongs to customer:ann; sleeps until %d.*a call to customer:ann.*a sleep of 3 d",
        phub("why " .. task))
      local before, history = get "customer:ann", phub "history customer:ann"
      phub "backup DIR/file"
      local RESTORE = "restore DIR/file --only customer:ann --yes "
      assert.matches("add %-%-replace", phub(RESTORE, 1))
      assert.matches("customer:bob: the backup has no such actor", phub(RESTORE .. "customer:bob --replace", 1))

      phub "call customer:ann note 2 1"
      phub "call --key k customer:ann grant 7"
      phub "call customer:ann suspend"
      await("status", "customer:ann is suspended in the method `customer.crash` at %S+repaired.lua:%d+: a bug")
      assert.matches("open journal", phub(RESTORE .. "--replace", 1))
      phub "abandon customer:ann"
      phub "call customer:ann grant 1"
      assert.matches("3 rows.*1 timer, 2 schedules.*left out: 1 task", phub(RESTORE .. "--replace"))
      assert.equal("7\n", phub "call --key k customer:ann grant 7")
      await("why " .. task, "is not meant to run")
      local after = get "customer:ann"
      assert.same({ before.state, before.rows, history }, { after.state, after.rows, phub "history customer:ann" })
      assert_same_timers(before.timers, after.timers)

      phub "stop customer:ann --yes"
      deploy()
      age(dir .. "/file")
      assert.matches('bill%("once"%) is overdue[^\n]*left out', phub(RESTORE .. "--skip-overdue"))
      phub "call customer:ann note 1 1"
      local input = dkjson.encode { state = get "customer:ann".state, timers = before.timers }
      assert.matches('timers cannot be set.*bill%("once"%)', phub("state set customer:ann " .. input, 1))
      after = get "customer:ann"
      assert.same({ credit = 0, is_greeted = true, is_migrated = true }, after.state)
      assert.equal(4, #after.rows.notes.items)
      before.timers['bill("once")'] = nil
      assert_same_timers(before.timers, after.timers)

      phub "call --key c customer:ann close"
      phub(RESTORE .. "--overdue")
      await("state get customer:ann", "billed_once")
      assert.not_matches("error[^\n]*restored", nodes[1].process.errors)
    end)

    it("revive no timer unasked", function()
      serve()
      phub "call customer:ann subscribe"
      phub "backup DIR/file"
      local before = get "customer:ann".timers
      local RESTORE = "restore DIR/file --only customer:ann --replace "
      local restoring = asking(RESTORE)
      phub "call customer:ann reschedule"
      assert.matches("the timer bill.*since the backup.*it is unchanged", finish(restoring, 1, "y\n"))

      local said, present = phub(RESTORE .. "--yes --overdue", 1), get "customer:ann".timers
      assert.matches('bill("once") has fired or was cancelled', said, 1, true)
      assert.matches('bill("day") has changed', said, 1, true)
      assert.not_matches("year", said)
      phub(RESTORE .. "--yes --timers all", 2)
      assert.matches('bill("once") is left out', phub(RESTORE .. "--yes --timers skip"), 1, true)
      assert_same_timers(present, get "customer:ann".timers)
      assert.matches('bill("once") is set again', phub(RESTORE .. "--yes --timers restore"), 1, true)
      assert_same_timers(before, get "customer:ann".timers)

      phub "call customer:ann close"
      assert.equal(3, select(2, phub(RESTORE .. "--yes"):gsub("the timer bill", "")))
      assert_same_timers(before, get "customer:ann".timers)
    end)

    it("restore a timer that is never due", function()
      serve()
      phub "call customer:ann postpone"
      phub "backup DIR/file"
      local before = get "customer:ann".timers
      assert.matches("1 timer", phub "restore DIR/file --only customer:ann --replace --yes")
      assert.same(before, get "customer:ann".timers)
    end)

    it("survive the crash of the node that they use", function()
      nodes = gateway.cluster(APP, nil, storage)
      local function crash_during(process, has_begun)
        eventually(has_begun, MS)
        nodes[1].process:kill()
        nodes[1]:start()
        local said = finish(process, 0)
        for _, node in ipairs(nodes) do node:await_ready() end
        return said
      end

      for_all "customer 30 note 2 20000"
      crash_during(begin "each customer --yes --file DIR/calls --concurrency 3 --call grant 5",
        function() return read "calls":find "\ndone" end)
      assert.equal(30, count "customer credit=5")
      await("backup DIR/file", "%d+ children")

      crash_during(begin "each customer --yes --file DIR/deletes --concurrency 1 --delete",
        function() return read "deletes":find "\ndone" end)
      assert.equal(0, count "customer")

      local ids = {}
      for name = 1, 30 do ids[name] = "customer:" .. name end
      local restoring = begin("restore DIR/file --yes --only " .. table.concat(ids, " "))
      crash_during(restoring, function() return restoring.out:find "is restored" end)
      assert.equal(30, count "customer credit=5")
      assert.equal(60, select(2, phub "state export":gsub('"x+"', "")))

      for_all "customer 30 welcome"
      await("status", "30 tasks `customer.welcome` are suspended at %S+repaired.lua:%d+: no template %d+ %(for example")
      local list = eventually(function()
        local found = dkjson.decode(phub "ps --suspended --json")
        return #found == 30 and found
      end, MS)
      assert.matches("^customer:", list[1].owner)
      assert.matches("2 of 2 are abandoned", phub(("abandon %s %s"):format(list[1].id, list[2].id)))
      local abandoning = asking("abandon --cause " .. list[1].cause.key)
      abandoning:write "y\n"
      crash_during(abandoning, function() return abandoning.out:find "has discarded" end)
      assert.same({}, dkjson.decode(phub "ps --suspended --json"))
    end)
  end)
end

describe("repairs without --at", function()
  after_each(gateway.finish)

  it("never continue in another cluster of this host", function()
    dir = folders.new()
    local within = { "env", "-u", "PHUB_NODE", "XDG_RUNTIME_DIR=" .. dir }
    local function on_host(...) return gateway.phub({ ... }, { within = within }) end
    local function serve()
      local node = gateway.serve(APP, { within = within }):await_ready()
      finish(on_host("call", "--at", node.name, "customer:1", "sign_up", node.name), 0)
      return node
    end

    local first = serve()
    finish(on_host("backup", dir .. "/file"), 0)
    local calling = on_host("each", "customer", "--timeout", "2", "--file", dir .. "/calls", "--call", "grant", "5")
    local restoring = on_host("restore", dir .. "/file", "--timeout", "2", "--replace", "--only", "customer:1")
    for _, process in ipairs { calling, restoring } do process:expect_error("%[y/N%]", MS) end
    first.process:kill()
    local other = serve()
    restoring:write "y\n"
    assert.matches("/calls --at " .. first.name, finish(calling, 1, "y\n"), 1, true)
    finish(restoring, 1)
    local saved = dkjson.decode(finish(on_host("state", "get", "customer:1"), 0))
    assert.same({ credit = 0, tenant = other.name }, saved.state)
  end)
end)
