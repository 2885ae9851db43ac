-- skip: thread valgrind (real nodes and PostgreSQL)
-- timeout: 400
-- The archiver and the commands that read archives, on a real node with each storage.
local catalog = require "phub.backup.archive.catalog"
local dkjson = require "dkjson"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"
local os_process = require "spec.support.os_process"
local servers = require "spec.support.servers"

local BANK, MS = "spec/app/support/bank.lua", gateway.MS

describe("phub backup --archive", function()
  local postgres, node, dir

  before_each(function() dir = folders.new() .. "/archive" end)
  after_each(function()
    if postgres then postgres:stop() end
    postgres, node = nil, nil
    gateway.finish()
  end)

  local function new_storage(kind, name)
    if kind == "directories" then return folders.new() end
    postgres = postgres or servers.postgres()
    return postgres:create(name)
  end

  local function serve(storage)
    if node then node.process:kill() end
    node = gateway.serve(BANK, { secret = gateway.SECRET, storage = storage })
    node:await_ready()
  end

  local function begin(...) return gateway.phub({ ... }, { env = { PHUB_NODE = node and node.name or false } }) end

  local function phub(code, ...)
    local process = begin(...)
    local result = process:wait(MS)
    if code then assert.equal(code, result.code, process.out .. process.errors) end
    return process.out .. process.errors
  end

  local function take(...) return (dkjson.decode(phub(0, "backup", "--archive", dir, "--json", ...))) end
  local function fill(id, count) assert.equal(200, (node:post("/account/" .. id .. "/fill", { count = count }))) end
  local function rows(id) return select(2, node:post("/account/" .. id .. "/audit")).filler end

  for _, kind in ipairs { "directories", "PostgreSQL" } do
    it(("goes back to a time with %s, and continues on a new timeline"):format(kind), function()
      serve(new_storage(kind, "first"))
      for _, id in ipairs { "a", "b", "c" } do fill(id, 1100) end -- a batch each
      local base = take()
      fill("a", 1)
      local good = take()
      fill("a", 1)
      phub(0, "stop", "account:b", "--yes")
      take()
      assert.is_true(good.bytes < base.bytes / 100)
      assert.same({ "archive" }, folders.names(dir .. "/.."))
      assert.matches("3 complete points", phub(0, "verify", dir))
      assert.equal(good.time, dkjson.decode(phub(0, "archive", "list", dir, "--json"))[2].time)
      assert.matches("only differences", phub(1, "restore", good.file))
      assert.matches("number 2 of timeline 1", phub(0, "check", BANK, "--from", dir, "--time", good.time))
      phub(0, "restore", dir, "--time", base.time, "--replace", "--yes", "--only", "account:a")
      assert.equal(1100, rows "a")

      local storage = new_storage(kind, "second")
      assert.matches("phub.sql may be repeated", phub(0, "restore", dir, "--time", good.time, "--storage", storage))
      serve(storage)
      assert.same({ 1101, 1100, 1100 }, { rows "a", rows "b", rows "c" })
      phub(0, "stop", "account:a", "--yes") -- Its start has another number than the first of each later batch.
      assert.equal(1100, rows "b")

      serve(new_storage(kind, "third"))
      phub(0, "restore", dir)
      assert.same({ 1102, 0, 1100 }, { rows "a", rows "b", rows "c" })
      assert.matches("another cluster", phub(1, "backup", "--archive", dir))
      assert.equal(2, take("--new-timeline").timeline)
      take("--keep", "1ms")
      assert.same({ "2" }, folders.names(dir))
      phub(0, "verify", dir)
    end)

    it(("outlasts a node with %s, and is missed until it is retired"):format(kind), function()
      serve(new_storage(kind, "first"))
      fill("a", 1)
      local archiver = begin("backup", "--archive", dir, "--every", "1ms")
      archiver:expect_error("spaced out", MS)
      assert.matches("another archiver", phub(1, "backup", "--archive", dir))
      node.process:kill()
      archiver:expect_error("no point was taken", MS)
      local count = #catalog.read(dir).points
      node:start():await_ready()
      eventually(function() return #catalog.read(dir).points > count + 1 end, MS)
      archiver:kill()
      phub(0, "verify", dir)
      local function is_late() return node:metrics():find 'kind="late_archive"[^\n]* 1\n' end
      eventually(is_late, MS)
      node.process:kill()
      node:start():await_ready()
      eventually(is_late, MS)
      assert.matches("its archive", phub(nil, "status"))
      phub(0, "ready", "--wait", "60")
      phub(0, "archive", "retire")
      assert.is_nil(is_late())
      take()
      assert.same({ "archive" }, folders.names(dir .. "/.."))
    end)
  end

  it("keeps a ruined actor, and deletes nothing meanwhile", function()
    local storage, restored = folders.new(), folders.new()
    serve(storage)
    fill("a", 20)
    eventually(function() return node:metrics():find 'sleeping_children{hub="actors"} 1\n' end, MS)
    for _ = 1, 2 do take("--keep", "1ms") end
    local ruin = "LD_PRELOAD= sqlite3 -cmd '.timeout 20000' %s/hub.db 'UPDATE parts SET sum = 1'"
    assert.equal(0, os_process.sh(ruin:format(storage), MS).code)
    eventually(function()
      return phub(1, "backup", "--archive", dir, "--keep", "1ms", "--timeout", "0"):find "the point is incomplete"
    end, MS)
    assert.matches("2 complete points.*1 incomplete point", phub(1, "verify", dir))
    assert.matches("account:a is ruined", phub(0, "restore", dir, "--storage", restored))
    serve(restored)
    assert.equal(20, rows "a")
  end)

  it("is sorted in the new directory if TMPDIR is too small", function()
    local problem = require "spec.support.network".missing() -- a mount namespace needs the same rights
    if problem then return pending(problem) end
    serve(folders.new())
    for i = 1, 3 do fill(i, 1100) end
    take()
    local storage = folders.new() .. "/new"
    local mount = 'LD_PRELOAD= mount -t tmpfs -o size=64k none "$0" && TMPDIR="$0" exec "$@"'
    local within = { "unshare", "-m", "sh", "-c", mount, folders.new() }
    local process = gateway.phub({ "restore", dir, "--storage", storage }, { within = within })
    assert.equal(0, process:wait(MS).code, process.errors)
    assert.matches("TMPDIR", process.errors)
    assert.same({ "hub.db", "lock" }, folders.names(storage))
    serve(storage)
    assert.equal(1100, rows(3))
  end)

  it("has a format 2 that is still read", function()
    local storage = folders.new()
    phub(0, "restore", "spec/app/samples/backup-2", "--storage", storage)
    serve(storage)
    assert.same({ 2, 0 }, { rows "a", rows "b" })
  end)

  it("refuses options that it would ignore", function()
    assert.matches("needs %-%-archive", phub(2, "backup", dir, "--every", "1m"))
    assert.matches("a duration", phub(2, "backup", "--archive", dir, "--keep", "30"))
    assert.matches("directory of an archive", phub(2, "restore", BANK, "--time", "1m ago"))
  end)
end)
