-- skip: thread valgrind (real nodes)
local booths = require "spec.app.support.large_booths"
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local network = require "spec.support.network"
local os_process = require "spec.support.os_process"

local MOUNT = 'LD_PRELOAD= mount -t tmpfs -o size=60m,mode=700 tmpfs "$0" && exec "$@"'

local FILL = [[
  local uv, folder, free = require "luv", ...
  local disk = uv.fs_statfs(folder)
  local ballast = ("x"):rep(disk.bsize):rep(disk.bavail - free // disk.bsize)
  assert(io.open(folder .. "/ballast", "w")):write(ballast):close() ]]

local WARNING = [[
  for _, problem in ipairs(require "phub.inspect.problems".here {}) do
    if problem.kind == "no_cache_space" then return problem end
  end ]]

describe("a node whose disk fills up", function()
  local problem = network.missing() -- a mount namespace needs the same rights
  if problem then return pending(problem) end
  local c, holder

  before_each(function()
    c = cluster.start(0, { hub = false })
    for _ = 1, 3 do
      local folder = folders.new()
      booths.boot(c, folder, { within = { "unshare", "-m", "sh", "-c", MOUNT, folder } })
    end
    booths.sell(c[1], "main", 1)
    holder = booths.await_cache(c)
  end)

  after_each(function()
    for _, node in ipairs(c:live()) do node:kill() end
    os_process.finish()
    folders.remove()
  end)

  local function await_with_writes(condition)
    eventually(function()
      holder:eval 'tickets.sell("main", tostring(phub.process.now())) phub.process.sleep(100)'
      return condition()
    end, booths.WAIT_MS)
  end

  local function size_of(file) return holder:eval('return require "luv".fs_stat(...).size', holder.storage .. file) end

  it("deletes its cache in steps that fit the space that is left", function()
    eventually(function() return size_of "/hub.db" > booths.BYTES and size_of "/hub.db-wal" == 0 end, booths.WAIT_MS)
    holder:eval(FILL, holder.storage, 400 << 10)
    await_with_writes(function() return size_of "/hub.db" < booths.BYTES end)
  end)

  it("drops its cache with a warning, and takes it again when there is room", function()
    holder:eval(FILL, holder.storage, 12 << 20)
    await_with_writes(function() return holder:eval(WARNING) end)
    assert.is_true(holder:eval(WARNING).allows_stop)
    assert.equal(0, booths.cached_bytes(holder))
    holder:eval("assert(os.remove(...))", holder.storage .. "/ballast")
    await_with_writes(function() return booths.cached_bytes(holder) > booths.BYTES end)
  end)
end)
