-- A script that ends without node.stop ends promptly, with its own code, whatever runs in it.
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"
local logs = require "spec.support.logs"
local os_process = require "spec.support.os_process"

local TIMES = 4 -- each of ten ways to end

-- A node with a peer, a hub with children, and messages on their way both ways.
-- Its timeouts outlast the test, so an exit that waits for one fails.
local BEGIN = [[
  local phub = require "phub"
  local process = phub.process
  local census = require "spec.support.census"
  local name, peer = arg[1], arg[2]
  local function begin()
    assert(phub.node.start { name = name, cookie = os.getenv "SPEC_COOKIE", join = { peer },
      shutdown_timeout = 3600000 })
    assert(phub.start_link { hub_id = "h", dsup_shutdown_timeout = 3600000 })
    while #phub.nodes "h" == 0 do process.sleep(1) end
    local specs = census.specs(name, 20)
    assert(phub.start_children("h", specs, { awaitable = true, check_existing = false })):await()
    process.spawn(function()
      while true do
        for i = 1, 20 do phub.cast("h", name .. i, 1) end
        process.sleep(0)
      end
    end)
    ready = true
    io.stdout:write "end\n"
    io.stdout:flush()
  end
  local function once_ready(fn)
    process.spawn(function()
      while not ready do process.sleep(1) end
      fn()
    end)
  end
]]

local WAYS = {
  { "falls off the end", 0, "begin()", "did not call phub.run" },
  { "ends with an error", 1, "begin() error 'on purpose'", "on purpose" },
  { "calls os.exit", 7, "begin() os.exit(7)" },
  { "calls os.exit and closes the state", 8, "begin() os.exit(8, true)", "did not call phub.run" },
  { "calls os.exit in a process", 9, "begin() phub.run(function() process.sleep(1) os.exit(9) end)" },
  { "calls os.exit in a process and closes the state", 10,
    "begin() phub.run(function() process.sleep(1) os.exit(10, true) end)" },
  { "calls os.exit in a process beside the main chunk's wait", 11,
    "once_ready(function() os.exit(11, true) end) begin() phub.run()" },
  { "ends with an error in phub.run", 1, "phub.run(function() begin() error 'in run' end)", "in run" },
  { "returns from phub.run", 0, "phub.run(begin)" },
  { "halts with a code", 12, "once_ready(function() phub.halt(12) end) begin() phub.run()" },
}

describe("a script with a node, peers and children", function()
  local c, n = nil, 0

  setup(function() c = cluster.start(1) end)

  teardown(function()
    if c then c:stop() end
    os_process.finish()
  end)

  for _, way in ipairs(WAYS) do
    local title, code, body, says = table.unpack(way)
    it("that " .. title .. " exits with its own code, at once", function()
      for _ = 1, TIMES do
        n = n + 1
        local name = ("exit%d@127.0.0.1"):format(n)
        local p = os_process.lua(BEGIN .. body, { args = { name, c[1].address }, name = title })
        p:expect("^end$")
        assert.same({ code = code }, p:wait())
        if says then
          assert.matches(says, p.errors)
        else
          logs.assert_empty(p.errors)
        end
      end
      -- The peer has seen each come and go, and is as it was.
      eventually(function() return #c[1]:sees() == 0 end)
    end)
  end

  -- What a peer hears of a script that sends 100 messages and ends at once, the reason of its end last.
  local TALK = [[
    local phub = require "phub"
    local process = phub.process
    local name, peer, peer_name = ...
    local function talk()
      assert(phub.node.start { name = name, cookie = os.getenv "SPEC_COOKIE" })
      assert(phub.node.connect(peer))
      local box = { "postbox", peer_name }
      assert(process.send(box, process.self()))
      assert(process.receive(10000) == "go")
      for i = 1, 100 do assert(process.send(box, i)) end
    end
  ]]
  for title, way in pairs {
    ["falls off the end"] = { "talk()", "noconnection" },
    ["calls os.exit"] = { "talk() os.exit(0)", "noconnection" },
    ["calls os.exit and closes the state"] = { "talk() os.exit(0, true)", "noconnection" },
    ["returns from phub.run"] = { "phub.run(talk)", "normal" },
    ["exits in phub.run"] = { "phub.run(function() talk() process.exit 'enough' end)", "enough" },
  } do
    it("that " .. title .. " has told its peer what it had to say", function()
      local heard = c[1]:send [[
        local process = phub.process
        process.register "postbox"
        local pid = assert(process.receive(10000))
        process.monitor(pid)
        process.send(pid, "go")
        local heard = {}
        repeat
          local msg = assert(process.receive(10000))
          heard[#heard + 1] = type(msg) == "table" and msg[4] or msg
        until type(msg) == "table"
        return heard
      ]]
      eventually(function() return c[1]:eval [[ return phub.process.whereis "postbox" ~= nil ]] end)
      n = n + 1
      os_process.lua(TALK .. way[1], { args = { ("exit%d@127.0.0.1"):format(n), c[1].address, c[1].name } }):wait()
      local wanted = {}
      for i = 1, 100 do wanted[i] = i end
      wanted[101] = way[2]
      assert.same(wanted, heard())
    end)
  end

  it("leaves its peer at work", function()
    assert.equal(c[1].name, c[1]:eval [[
      phub.start_children("h", require "spec.support.census".specs("last", 1), { awaitable = true }):await()
      return phub.call("h", "last1", "where") ]])
    -- It tells who has gone without a word, and nothing else.
    logs.assert_empty((c[1].process.errors:gsub("[^\n]+cluster: exit%d+@127%.0%.0%.1 is down %(peer %d+%)\n", "")))
  end)
end)
