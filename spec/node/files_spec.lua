-- At the limit of open files phub says so.
local os_process = require "spec.support.os_process"

-- Each file that this opens is one that phub lacks; `free` closes some again.
local FILL = [[
local files = {}
local function fill() repeat local f = io.open("/dev/null") files[#files + 1] = f until not f end
local function free(n) for _ = 1, n do table.remove(files):close() end end
local function show(ok, err) print(ok and "ok" or err.code, ok and "" or err.message) end
]]

describe("at the limit of open files", function()
  after_each(os_process.finish)

  local function run(code)
    local script = os.tmpname()
    local f <close> = assert(io.open(script, "w"))
    f:write(FILL, code)
    f:close()
    local result, out = os_process.sh(("ulimit -n 64; exec %s %s"):format(os_process.interpreter(), script))
    os.remove(script)
    return result, out
  end

  it("phub says so when it is loaded", function()
    for left = 0, 7 do
      local result, out = run(([[
local path = package.searchpath("phub.core", package.cpath)
local open = assert(package.loadlib(path, "luaopen_phub_core"))
fill() free(%d)
print(select(2, pcall(open)))
]]):format(left))
      assert.same({ code = 0 }, result)
      assert.matches("the limit of open files is reached", out)
    end
  end)

  it("phub.fd says so, and leaves none open", function()
    local result, out = run [[
local phub = require "phub"
fill()
for _ = 1, 4 do
  show(phub.fd())
  free(1)
end
print(math.type(phub.fd()))]]
    assert.same({ code = 0 }, result)
    local limit = "too_many_files\t[^\n]*\n"
    assert.matches("^" .. limit .. limit .. limit .. "ok\t\ninteger\n$", out)
  end)

  -- The node has no time slices. Before it preempts a process, phub's second thread briefly opens a file. If that
  -- happened during `fill`, one descriptor would be free afterwards. So no process runs before the node has started.
  it("node.start, connect and start_link say so", function()
    local result, out = run [[
local phub = require "phub"
local name = "files" .. os.time() .. "@127.0.0.1"
phub.node.list()
fill()
show(phub.node.start { name = name })
free(1)
show(phub.node.start { name = name })
free(12)
show(phub.node.start { name = name, time_slice = math.huge })
phub.run(function()
  fill()
  show(phub.node.connect("other@127.0.0.1", 1000))
  show(phub.node.connect("127.0.0.1:1", 1000))
  show(phub.node.connect("localhost:1", 1000))
  show(phub.start_link { hub_id = "files" })
end)]]
    assert.same({ code = 0 }, result)
    local limit = "too_many_files\t[^\n]*the limit of open files is reached\n"
    assert.matches("^" .. limit .. limit .. "ok\t\n" .. limit .. limit .. limit .. "ok\t\n$", out)
  end)
end)
