-- What replaced_spec.lua shares with its counterpart in spec/app.
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"
local name_number = require "spec.support.name_number"
local free_ports = require "spec.support.free_ports"
local folders = require "spec.support.folders"
local os_process = require "spec.support.os_process"

local FAST = "heartbeat_interval = 200, heartbeat_timeout = 1600"

local function it_makes_exit(command, source)
  it(("makes phub %s exit with an error"):format(command), function()
    local c = cluster.start(1, { node = "{ " .. FAST .. " }", hub = false })
    local name = ("replaced-%d@127.0.0.1"):format(name_number)
    local file = folders.new() .. "/app.lua"
    assert(io.open(file, "w")):write(source):close()
    local args = { command, file, "--name", name,
      "--listen", "127.0.0.1:" .. free_ports(1)[1], "--join", c[1].address }
    local serving = command == "serve" and { "--http", "127.0.0.1:0", "--cluster-size", "2" } or {}
    table.move(serving, 1, #serving, #args + 1, args)
    local old = os_process.script("lua/bin/phub", { args = args, env = { PHUB_COOKIE = cluster.cookie } })
    eventually(function() return #c[1]:sees() == 1, old.errors end, 15000)
    old:signal "stop"
    eventually(function() return #c[1]:sees() == 0 end, 10000)
    c:add { node = ("{ name = %q, %s }"):format(name, FAST) }
    eventually(function() return #c[1]:sees() == 1 end, 10000)
    old:signal "cont"
    assert.same({ code = 79 }, old:wait(30000))
    c:stop()
  end)
end

return { FAST = FAST, it_makes_exit = it_makes_exit }
