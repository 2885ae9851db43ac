-- The storage of a hub on one node: what it keeps, and what becomes of files that are wrong.
local uv = require "luv"
local phub = require "phub"
local folders = require "spec.support.folders"
local inside = require "spec.support.inside"
local log_keeper = require "spec.support.log_keeper"
local os_process = require "spec.support.os_process"

local DATABASE, LOG = "/hub.db", "/hub.db-wal"
local SEED = require "spec.support.seed"
local random = math.random

local function counter(id) return { id = id, start = { "spec.support.counter", "start" }, durable = true } end

local function start(hub, spec, options)
  options = options or {}
  options.awaitable = true
  return assert(hub:start_child(spec, options)):await()
end

local function ids(hub)
  local list = {}
  for id in pairs(hub:process_list()) do list[#list + 1] = id end
  table.sort(list)
  return list
end

describe("a storage", function()
  local path, hub
  before_each(function()
    path = folders.new()
    math.randomseed(SEED)
  end)
  after_each(function()
    phub.run(function() return phub.is_alive "h" and assert(phub.stop "h") end)
    os_process.finish()
    folders.remove()
  end)

  local function open(storage, more)
    local config = more or {}
    config.hub_id, config.storage = "h", storage or path
    local err
    hub, err = phub.start_link(config)
    return hub, err
  end

  local function again(more)
    assert(phub.stop(hub))
    assert(open(path, more))
  end

  -- The error's message. The files stay as they are.
  local function refused(code, folder)
    folder = folder or path
    local before = folders.read(folder .. DATABASE)
    local _, err = open(folder)
    assert.equal(code, err and err.code)
    assert.equal("storage", err.key)
    assert.is_true(before == folders.read(folder .. DATABASE))
    return err.message
  end

  -- What another process is told, which has to heed permissions.
  local function refused_elsewhere(id)
    local code = ("print(select(2, require 'phub'.start_link { hub_id = '%s', storage = '%s' }))"):format(id, path)
    local user = uv.getuid() == 0 and "setpriv --bounding-set -dac_override" or ""
    return (select(2, os_process.sh(("%s %s -e %q"):format(user, os_process.interpreter(), code))))
  end

  -- A copy of the folder as kill -9 would leave it, with all writes of fn in its log.
  local function killed_after(folder, fn)
    local _ <close> = log_keeper.start(folder)
    fn()
    return folders.copy(folder)
  end

  -- One that has been written, and the same as kill -9 would leave it.
  local function counted(n)
    local killed = killed_after(path, function()
      assert(open())
      start(hub, counter "the counter")
      for _ = 1, n do assert(hub:call("the counter", "add")) end
    end)
    assert(phub.stop(hub))
    return killed
  end

  for _, sync in ipairs { "always", "interval" } do
    it("keeps children, their metadata, their states and their stops, with sync = " .. sync, inside(function()
      assert(open { path = path .. "/not/there/yet", sync = sync })
      start(hub, counter "a", { metadata = { tag = "t" } })
      start(hub, { id = "b", start = { "spec.support.keeper", "start" } })
      start(hub, counter "c")
      assert.same({ 1, 1, 2 }, { hub:call("a", "add"), hub:call("b", "add"), (hub:call("a", "add")) })
      assert(hub:stop_child("c", { awaitable = true })):await()
      assert(phub.stop(hub))
      assert(open(path .. "/not/there/yet"))
      assert.same({ "a", "b" }, ids(hub))
      assert.same({ 3, 2 }, { hub:call("a", "add"), (hub:call("b", "add")) })
      assert.same({ tag = "t" }, (select(3, hub:child_lookup("a", { with_metadata = true }))))
    end))
  end

  it("is written within a second with sync = interval", inside(function()
    local _ <close> = log_keeper.start(path)
    assert(open { path = path, sync = "interval" })
    local marker, spec = string.unpack(">i8", "a marker"), counter "a"
    spec.start[3] = { { n = marker - 2 } }
    assert.equal(marker - 1, hub:call(spec, "add")) -- the first write of a child is synced at once
    assert.equal(marker, hub:call("a", "add"))
    inside.soon(function() return folders.read(path .. LOG):find("a marker", 1, true) end)
    assert.equal(1, hub:call(counter "b", "add")) -- so the write that was seen is complete
    local killed = folders.copy(path)
    assert(phub.stop(hub))
    assert(open(killed))
    assert.equal(marker + 1, hub:call("a", "add"))
  end))

  it("keeps static children stopped, and follows a newer list of them", inside(function()
    local function list(version, ...) return { child_specs_version = version, child_specs = { ... } } end
    assert(open(path, list(2, counter "a", counter "b", counter "c")))
    inside.soon(function() return #ids(hub) == 3 end)
    assert.equal(1, hub:call("a", "add"))
    assert(hub:stop_child("b", { awaitable = true })):await()
    again(list(1, counter "b", counter "d"))
    assert.equal(2, hub:call("a", "add"))
    assert.same({ "a", "c" }, ids(hub))
    again(list(3, counter "a", counter "b", counter "d"))
    inside.soon(function() return table.concat(ids(hub)) == "ad" end)
    assert.equal(3, hub:call("a", "add"))
  end))

  it("of version 1 opens, whole", inside(function()
    assert(open(folders.copy "spec/samples/storage-1", { child_specs = { counter "stopped" } }))
    assert.equal(4, hub:call("counter", "add"))
    assert.equal(3, hub:call("keeper", "add"))
    assert.is_number(hub:call("alarm", { "later" }))
    assert.same({ "alarm", "counter", "keeper", "plain", "static" }, ids(hub))
    local spec, _, metadata = hub:child_lookup("plain", { with_metadata = true })
    assert.same({ "spec.support.counter", "start", { { n = 7 } } }, spec.start)
    assert.same({ tag = "sample" }, metadata)
  end))

  it("of version 2 opens, whole", inside(function()
    assert(open(folders.copy "spec/samples/storage-2", { child_specs = { counter "stopped" } }))
    assert.equal(5, hub:call("counter", "add"))
    assert.equal(4, hub:call("keeper", "add"))
    assert.is_number(hub:call("alarm", { "later" }))
    assert.same({ "alarm", "counter", "keeper", "plain", "static" }, ids(hub))
    assert.same({ tag = "sample" }, (select(3, hub:child_lookup("plain", { with_metadata = true }))))
  end))

  local function select_from(folder, query)
    local result, out, errors = os_process.sh(("LD_PRELOAD= sqlite3 -cmd '.timeout 60000' %s %q")
      :format(folder .. DATABASE, query))
    assert(result.code == 0, errors)
    return tonumber(out)
  end

  it("of version 2 is converted while its hub is idle, and its backup is of version 4", inside(function()
    local folder, backup = folders.copy "spec/samples/storage-2", folders.new()
    local config = { child_specs = { counter "stopped" } }
    assert(open(folder, config))
    inside.soon(function() return select_from(folder, "SELECT count(*) FROM records WHERE key > x'72'") == 0 end)
    select_from(folder, ("VACUUM INTO '%s'"):format(backup .. DATABASE))
    assert.equal(4, select_from(backup, "PRAGMA user_version"))
    assert(phub.stop(hub))
    assert(open(backup, config))
    assert.equal(5, hub:call("counter", "add"))
    assert.is_number(hub:call("alarm", { "later" }))
  end))

  it("is written anew when a child's row is damaged while its hub runs", inside(function()
    assert(open())
    assert.equal(1, hub:call(counter "a", "add"))
    inside.soon(function() return select_from(path, "PRAGMA user_version") == 4 end)
    assert.equal(2, hub:call("a", "add"))
    select_from(path, "UPDATE children SET bundle = x'00'")
    assert.equal("storage_damaged", select(2, hub:call("a", "add")).code)
    inside.soon(function() return hub:call("a", "add") end)
    local count = hub:call("a", "state").n
    again()
    assert.equal(count + 1, hub:call("a", "add"))
  end))

  it("opens wherever its last writes were cut off, with a state that it once had", inside(function()
    local killed = counted(8)
    local log, before = folders.read(killed .. LOG), 0
    for i = 1, 8 do
      local torn = folders.copy(killed)
      folders.write(torn .. LOG, log:sub(1, #log * i // 8 - (i < 8 and random(#log // 8) or 0)))
      assert(open(torn))
      local n = hub:child_lookup "the counter" and hub:call("the counter", "state").n or 0
      assert.is_true(n >= before, n)
      before = n
      assert(phub.stop(hub))
    end
    assert.equal(8, before)
  end))

  it("is refused when its log is damaged before its end", inside(function()
    local killed = counted(8)
    folders.patch(killed .. LOG, #folders.read(killed .. LOG) // 2, "damage")
    local log = folders.read(killed .. LOG)
    assert.matches("writes are not in hub.db", refused("storage_damaged", killed))
    assert.is_true(log == folders.read(killed .. LOG))
  end))

  it("is refused again and again when its log is gone", inside(function()
    local killed = counted(1)
    assert(phub.stop(assert(open(killed))))
    local again_killed = killed_after(killed, function()
      assert(open(killed))
      assert(hub:call("the counter", "add"))
    end)
    assert(phub.stop(hub))
    assert(os.remove(again_killed .. LOG))
    for _ = 1, 2 do refused("storage_damaged", again_killed) end
  end))

  it("that is a back-up, which SQLite makes without a log, gets one", inside(function()
    counted(1)
    assert(os.remove(path .. "/lock"))
    folders.patch(path .. DATABASE, 19, "\1\1")
    assert(open())
    assert.equal(2, hub:call("the counter", "add"))
    assert.truthy(uv.fs_stat(path .. LOG))
    assert.equal("\2\2", folders.read(path .. DATABASE):sub(19, 20))
  end))

  it("is refused when a record is damaged, which it names", inside(function()
    counted(1)
    local at = folders.read(path .. DATABASE):find("spec.support.counter", 1, true)
    folders.patch(path .. DATABASE, at, "S")
    assert.matches("the record of the child the counter has a wrong checksum", refused "storage_damaged")
  end))

  it("is refused, or is as before, whichever byte changes", inside(function()
    counted(3)
    local bytes = folders.read(path .. DATABASE)
    for _ = 1, 40 do
      local copy, at = folders.copy(path), bytes:find("[^\0]", random(#bytes)) or 1
      folders.patch(copy .. DATABASE, at, string.char(bytes:byte(at) ~ 1 << random(8) - 1))
      local opened, err = open(copy)
      if opened then
        assert.equal(3, hub:call("the counter", "state").n, at)
        assert(phub.stop(hub))
      else
        assert.matches("^storage_", err.code)
      end
    end
  end))

  it("is refused when it is something else, cut short, empty, or of a newer release", inside(function()
    counted(1)
    local bytes = folders.read(path .. DATABASE)
    for _, other in ipairs { ("text\n"):rep(1000), bytes:sub(1, #bytes - 5000), "" } do
      folders.write(path .. DATABASE, other)
      refused "storage_damaged"
    end
    folders.write(path .. DATABASE, bytes)
    folders.patch(path .. DATABASE, 61, "\0\0\0\13")
    assert.matches("version 13, and this release reads up to 8", refused "storage_version")
  end))

  it("is refused when it is another hub's, or in use", inside(function()
    local other = assert(phub.start_link { hub_id = "other", storage = path })
    assert.matches("it is locked; is the server already running", refused "storage_in_use")
    assert.matches("it is locked; is the server already running", refused_elsewhere "other")
    assert.equal("already_started", select(2, phub.start_link { hub_id = "other", storage = path }).code)
    assert(phub.stop(other))
    assert.matches("it belongs to the hub other", refused "storage_in_use")
  end))

  it("is refused after an unfinished restore, for which no hub is blamed", inside(function()
    assert(require "luv".fs_mkdir(path .. "/partial", tonumber("700", 8)))
    local _, err = open(path)
    assert.matches("a restore into it is unfinished", err.message)
    assert.not_matches("another hub", err.message)
  end))

  it("is refused where it cannot be written", inside(function()
    folders.write(path .. "/file", "")
    local _, err = open(path .. "/file/below")
    assert.same({ "storage_failed", "storage" }, { err.code, err.key })
    assert.matches("file/below: Not a directory", err.message)
    counted(1)
    assert(uv.fs_chmod(path .. DATABASE, tonumber("400", 8)))
    assert.matches("cannot be written: .*Permission denied", refused_elsewhere "h")
  end))
end)
