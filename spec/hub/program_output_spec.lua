-- What programs write, when it goes to a file: a log that is renamed, a named pipe, a full disk.
local uv = require "luv"
local phub = require "phub"
local inside = require "spec.support.inside"
local eventually = require "spec.support.eventually"
local os_process = require "spec.support.os_process"
local programs = require "spec.support.programs"
local read, soon = programs.read, inside.soon

describe("the output of a program", function()
  local hub, path
  before_each(function()
    hub = assert(phub.start_link { hub_id = "programs" })
    path = os.tmpname()
  end)
  after_each(function()
    assert(phub.stop(hub))
    os_process.finish()
    os.remove(path)
  end)

  -- Writes 1, 2, 3 ... and so on, a line each 10 ms.
  local COUNT = "i=0; while :; do i=$((i+1)); echo $i; sleep 0.01; done"
  local function start(script)
    local options = { id = "a", cmd = { "sh", "-c", script }, output = path, stop_timeout = 60000 }
    assert(programs.start(hub, options):format())
  end

  it("goes to a new file once the old one was renamed or removed, and no line is lost", inside(function()
    start(COUNT)
    soon(function() return read(path) ~= "" end)
    assert(os.rename(path, path .. ".1"))
    soon(function() return read(path) ~= "" end)
    local first = tonumber(read(path):match "%d+")
    assert.equal(first - 1, tonumber(read(path .. ".1"):match "(%d+)\n$"))
    os.remove(path .. ".1")
    os.remove(path)
    soon(function() return read(path) ~= "" end)
    programs.stop(hub, "a")
  end))

  it("can go to a named pipe, whether anybody reads it or not", inside(function()
    os.remove(path)
    os.execute("mkfifo " .. path)
    local function reader()
      local fd = assert(uv.fs_open(path, "r", 0))
      local first, next = assert(uv.fs_read(fd, 100)):match "(%d+)\n", nil
      soon(function() next = assert(uv.fs_read(fd, 100)):match "(%d+)\n" return next end)
      uv.fs_close(fd)
      return tonumber(first), tonumber(next)
    end
    start(COUNT)
    local first, second = reader()
    assert.is_true(second > first)
    assert.is_true(reader() > second) -- the program has gone on meanwhile
    programs.stop(hub, "a")
  end))

  it("holds up no stop when nobody empties its pipe", inside(function()
    os.remove(path)
    os.execute("mkfifo " .. path)
    local reader = assert(uv.fs_open(path, uv.constants.O_RDONLY | uv.constants.O_NONBLOCK, 0))
    local writer = assert(uv.fs_open(path, uv.constants.O_WRONLY | uv.constants.O_NONBLOCK, 0))
    start "trap 'echo over; exit 0' TERM; while :; do echo and so on; done"
    soon(function() return not uv.fs_write(writer, "x") end) -- it is full
    programs.stop(hub, "a") -- which fails when it has to wait for stop_timeout
    uv.fs_close(writer)
    uv.fs_close(reader)
  end))

  it("that finds no room is lost, and the log says so once", function()
    local p = os_process.lua [[
      local phub = require "phub"
      phub.run(function()
        local hub = assert(phub.start_link { hub_id = "h" })
        local spec = assert(phub.os_process.spec { id = "a", env = { LD_PRELOAD = false }, output = "/dev/full",
          cmd = { "sh", "-c", "echo 1; sleep 0.02; echo 2; exit 3" } })
        spec.restart = "temporary"
        assert(hub:start_child(spec, { awaitable = true })):await()
        while hub:get_pid "a" do phub.process.sleep(1) end
      end)]]
    assert.same({ code = 0 }, p:wait())
    assert.matches("a: its output is lost: cannot write to /dev/full: No space left on device", p.errors)
    assert.equal(1, select(2, p.errors:gsub("is lost", "")))
  end)

  it("is in its file when the node is killed", function()
    local p = os_process.lua([[
      local phub = require "phub"
      phub.run(function()
        local hub = assert(phub.start_link { hub_id = "h" })
        local spec = assert(phub.os_process.spec { id = "a", env = { LD_PRELOAD = false }, output = arg[1],
          cmd = { "sh", "-c", "while :; do echo $((i+=1)) | tee -a " .. arg[1] .. ".seen; done" } })
        assert(assert(hub:start_child(spec, { awaitable = true })):await():format())
        phub.process.sleep(math.huge)
      end)]], { args = { path } })
    eventually(function() return read(path .. ".seen") ~= "" end)
    p:kill()
    eventually(function() -- tee has written each line to the log first
      local last = read(path .. ".seen"):match "%d+\n$"
      return last and read(path):find("%f[%d]" .. last)
    end)
    os.remove(path .. ".seen")
  end)
end)
