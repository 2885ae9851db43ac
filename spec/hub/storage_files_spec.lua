-- The files of a storage while its hub runs: others open, remove or move them, and they shrink.
local uv = require "luv"
local phub = require "phub"
local compile = require "spec.support.compile"
local folders = require "spec.support.folders"
local inside = require "spec.support.inside"
local os_process = require "spec.support.os_process"

local COUNTER = { id = "counter", start = { "spec.support.counter", "start" }, durable = true }
local FILES = { "hub.db", "hub.db-wal", "hub.db-shm", "lock" }

local function sh(format, ...) assert(os.execute(format:format(...))) end

describe("the files of a storage", function()
  local path, hub, log
  before_each(function()
    path, log = folders.new() .. "/data", {}
    phub.log_to(function(line) log[#log + 1] = line.message end)
  end)
  after_each(function()
    phub.run(function() return phub.is_alive "h" and assert(phub.stop "h") end)
    phub.log_to(nil)
    os_process.finish()
    folders.remove()
  end)

  local function open(folder) hub = assert(phub.start_link { hub_id = "h", storage = folder or path }) end

  local function add(times)
    local count
    for _ = 1, times do count = assert(hub:call(COUNTER, "add")) end
    return count
  end

  local function count_after_crash()
    local crashed = folders.copy(path)
    assert(phub.stop(hub))
    open(crashed)
    return assert(hub:call("counter", "state")).n
  end

  local function is_logged(pattern) return table.concat(log, "\n"):find(pattern) end

  local function size_of(name) return assert(uv.fs_stat(path .. "/" .. name)).size end

  it("stay locked against a backup after the program has opened them", inside(function()
    open()
    add(3)
    for _, name in ipairs(FILES) do folders.read(path .. "/" .. name) end
    local backup = folders.new()
    sh([[sqlite3 %s/hub.db "VACUUM INTO '%s/hub.db'"]], path, backup)
    add(4)
    assert.equal(7, count_after_crash())
    assert.is_nil(is_logged "removed")
    assert(phub.stop(hub))
    open(backup)
    assert.equal(4, add(1))
  end))

  for _, name in ipairs { "", table.unpack(FILES) } do
    it("are written again before the next reply when data/" .. name .. " is removed", inside(function()
      open()
      add(3)
      sh("rm -r %s/%s", path, name)
      add(1)
      assert.equal("storage_in_use", select(2, phub.start_link { hub_id = "other", storage = path }).code)
      assert.equal(tonumber("600", 8), uv.fs_stat(path .. "/hub.db").mode & tonumber("777", 8))
      inside.soon(function() return is_logged "files were removed" end)
      add(1)
      assert.equal(5, count_after_crash())
    end))
  end

  it("are written again while the hub is idle, and as it stops", inside(function()
    open()
    add(3)
    sh("rm -r %s", path)
    inside.soon(function() return is_logged "files were removed" end)
    sh("rm -r %s", path)
    assert(phub.stop(hub))
    open()
    assert.equal(4, add(1))
  end))

  it("refuse writes while they are moved away, and leave a replacement alone", inside(function()
    open()
    add(3)
    sh("mv %s %s.old && mkdir %s && echo other > %s/hub.db", path, path, path, path)
    assert.equal("storage_failed", select(2, hub:call(COUNTER, "add")).code)
    assert.equal("other\n", folders.read(path .. "/hub.db"))
    inside.soon(function() return is_logged "hub.db was moved or replaced" end)
    sh("rm -r %s && mv %s.old %s", path, path, path)
    assert.equal(5, add(1))
    assert.equal(5, count_after_crash())
  end))

  for _, case in ipairs {
    { how = "synced", when = "when writes pause", code = "" },
    { how = "synced", when = "when the hub stops", code = "assert(phub.stop(hub))" },
    { how = "written back", when = "while writes go on", code = "while true do add() process.sleep(50) end" },
  } do
    it(("have their count of writes %s %s"):format(case.how, case.when), function()
      local shim = compile "sync_log"
      finally(function() os.remove(shim) end)
      local preload = ("%s:%s"):format(os.getenv "LD_PRELOAD" or "", shim)
      local process = os_process.lua(([[
        local phub = require "phub"
        local process = require "phub.process"
        phub.run(function()
          local hub = assert(phub.start_link { hub_id = "h", storage = %q })
          local counter = { id = "counter", start = { "spec.support.counter", "start" }, durable = true }
          local function add() assert(hub:call(counter, "add")) end
          add()
          %s
          process.sleep(3600000)
        end)
      ]]):format(path, case.code), { env = { LD_PRELOAD = preload } })
      process:expect_error(case.how .. " %S+/lock\n", 20000)
      process:kill()
    end)
  end

  local function shrinks()
    local ids, megabyte = {}, ("x"):rep(1 << 20)
    for i = 1, 48 do
      ids[i] = "big" .. i
      local spec = { id = ids[i], start = { "spec.support.counter", "start", { { fail = megabyte } } } }
      assert(assert(hub:start_child(spec, { awaitable = true })):await():format())
    end
    assert.is_true(size_of "hub.db" > 24 << 20)
    assert(hub:stop_children(ids, { awaitable = true, timeout = 60000 })):await()
    -- One write deletes them all. Under Valgrind that can take so long that the disk counts as hanging.
    inside.soon(function() return not is_logged "the disk does not answer" or is_logged "storage is written again" end)
    add(2)
    assert.is_true(size_of "hub.db" < 8 << 20)
    assert.is_true(size_of "hub.db-wal" < 33 << 20)
  end

  it("shrink when records go", inside(function()
    open()
    shrinks()
  end))

  it("shrink too if an earlier release has made them", inside(function()
    path = folders.copy "spec/samples/storage-1"
    open()
    assert(assert(hub:stop_child("alarm", { awaitable = true })):await():format()) -- its timer would write during the copy
    shrinks()
    assert.equal(5, count_after_crash())
  end))
end)
