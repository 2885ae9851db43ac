-- The problems stuck_callback and growing_mailbox.
local phub = require "phub"
local simulated_command = require "spec.support.simulated_command"
local testing = require "phub.testing"

local gen_server, process = phub.gen_server, phub.process

local MINUTE = 60000

local function this_line() return debug.getinfo(2, "l").currentline end

local function ask(id)
  process.sleep(100)
  phub.call("h", id, { "sleep", 0 }, { timeout = math.huge }) -- ask
end

local DEEDS, LINES = { ask = ask }, { ask = this_line() - 3 }
function DEEDS.spin() while true do end end LINES.spin = this_line()
function DEEDS.sleep(ms) process.sleep(ms) end LINES.sleep = this_line()
function DEEDS.listen() process.receive(function() return false end) end LINES.listen = this_line()

local function handle(_, message) DEEDS[message[1]](message[2]) end LINES.handle = this_line()

local function start(options)
  options = options or {}
  return testing.cluster { nodes = options.nodes or 1, timeout = 20 * MINUTE, setup = function()
    local server = { init = function() return {} end, handle_call = handle, handle_cast = handle }
    function server.terminate(_, reason) if reason == "slowly" then DEEDS.sleep(math.huge) end end
    function server.start() return gen_server.start_link(server) end
    package.loaded.server = server
    assert(phub.start_link { hub_id = "h", callback_timeout = options.callback_timeout })
    assert(phub.start_link { hub_id = "i" })
  end }
end

local function cast(cluster, id, ...)
  assert(cluster[1]:run(phub.cast, "h", { id = id, start = { "server", "start" } }, { ... }))
end

local function problems(node) return node:run(function() return require "phub.inspect.problems".here {} end) end

local function texts(node)
  local list = {}
  for i, problem in ipairs(problems(node)) do
    list[i] = problem.text:gsub(" at [^ ]*troubles_spec%.lua:", " at line ")
  end
  return list
end

-- There is no problem for `ms`, and then these.
local function assert_after(cluster, ms, expected, node)
  cluster:sleep(ms - 1000)
  assert.same({}, texts(node or cluster[1]))
  cluster:sleep(2000)
  assert.same(expected, texts(node or cluster[1]))
end

describe("stuck_callback", function()
  it("names a callback that computes without a wait", function()
    local cluster <close> = start()
    cast(cluster, "a", "spin")
    local function skip(ms) -- simulated computing costs real time
      cluster:sleep(20)
      cluster[1]:pause()
      cluster:sleep(ms)
      cluster[1]:resume()
    end
    skip(29000)
    assert.same({}, texts(cluster[1]))
    skip(1000)
    assert.same({ "child a has computed for over 30 s without a wait, in handle_cast at line " .. LINES.spin },
      texts(cluster[1]))
  end)

  for _, is_remote in ipairs { false, true } do
    it("names a long callback once a caller has given up" .. (is_remote and " on another node" or ""), function()
      local cluster <close> = start { nodes = 2 }
      cast(cluster, "a", "sleep", 10 * MINUTE)
      cluster:sleep(100)
      local pid = cluster[1]:run(phub.get_pid, "h", "a")
      local home = pid.node == cluster[1].name and 1 or 2
      cluster[is_remote and 3 - home or home]:run(function()
        process.spawn(function() phub.call("h", "a", { "sleep", 0 }, { timeout = MINUTE }) end)
      end)
      local text = "child a has been in one callback for over 30 s, and callers have given up, in handle_cast at line "
      assert_after(cluster, MINUTE, { text .. LINES.sleep }, cluster[home])
    end)
  end

  it("counts those 30 s for each callback", function()
    local cluster <close> = start()
    for _ = 1, 3 do cast(cluster, "a", "sleep", 25000) end
    assert.equal("timeout", select(2, cluster[1]:run(phub.call, "h", "a", { "sleep", 0 })).code)
    cluster:sleep(65000)
    assert.same({}, texts(cluster[1]))
  end)

  it("names a wait without a timeout, but no sleep, `receive` or idle server", function()
    local cluster <close> = start()
    cast(cluster, "a", "sleep", math.huge)
    cast(cluster, "b", "sleep", 10 * MINUTE)
    cast(cluster, "c", "listen")
    cast(cluster, "d", "sleep", 1)
    assert_after(cluster, 5 * MINUTE,
      { "child a has been in one wait for over 5 minutes, in handle_cast at line " .. LINES.sleep })
  end)

  it("names both ends of a deadlock, but no slow chain of calls", function()
    local cluster <close> = start()
    for id, other in pairs { a = "b", b = "a", c = "d" } do cast(cluster, id, "ask", other) end
    cast(cluster, "d", "sleep", MINUTE)
    cluster:sleep(9000)
    assert.same({}, texts(cluster[1]))
    cluster:sleep(2000)
    local found = texts(cluster[1])
    table.sort(found)
    local text = "child %s is in a deadlock, in handle_cast at line %d, " ..
      "where it waits for the reply of child %s of hub h"
    assert.same({ text:format("a", LINES.ask, "b"), text:format("b", LINES.ask, "a") }, found)
  end)

  it("names a server that is no child once for all hubs, also in terminate", function()
    local cluster <close> = start()
    local pid = cluster[1]:run(function()
      local pid = assert(gen_server.start(package.loaded.server, nil, { name = "cache" }))
      process.spawn(gen_server.stop, pid, "slowly")
      return tostring(pid)
    end)
    local text = "process %s (cache) has been in one wait for over 5 minutes, in terminate at line %d"
    assert_after(cluster, 5 * MINUTE, { text:format(pid, LINES.sleep) })
  end)

  it("skips servers with a callback_timeout", function()
    local cluster <close> = start { callback_timeout = math.huge }
    cast(cluster, "a", "sleep", math.huge)
    assert_after(cluster, 5 * MINUTE, {})
  end)

  it("names the oldest three, counts all, fails `phub status` but not `phub ready`, and ends nothing", function()
    local cluster <close> = start()
    for i = 1, 8 do
      cast(cluster, "c" .. i, "sleep", math.huge)
      cluster:sleep(10)
    end
    cluster:sleep(6 * MINUTE)
    local found = {}
    for i, problem in ipairs(problems(cluster[1])) do found[i] = { problem.hub, problem.child, problem.count } end
    assert.same({ { "h", "c1", 1 }, { "h", "c2", 1 }, { "h", "c3", 1 }, { "h", nil, 5 } }, found)
    local function command(name) return simulated_command.finish(simulated_command.start(cluster[1], { name })) end
    local code, text = command "status"
    assert.equal(1, code)
    assert.matches("hub h: child c1 has been in one wait.*5 more processes have been.*callback_timeout", text)
    assert.matches("children: c4, c5, c6, c7, c8", text)
    assert.equal(0, (command "ready"))
    cluster[1]:run(function()
      for i = 1, 8 do process.kill(phub.get_pid("h", "c" .. i), "kill") end
    end)
    cluster:sleep(1000)
    assert.same({}, texts(cluster[1]))
  end)

  it("lists the further children of all nodes, also if they have equally many", function()
    local cluster <close> = start { nodes = 2 }
    local counts = {}
    for i = 1, 40 do
      local id = "c" .. i
      cast(cluster, id, "sleep", 0)
      cluster:sleep(100)
      local node = cluster[1]:run(function() return require "phub.inspect.answers".why(id)[1].nodes[1].node end)
      counts[node] = (counts[node] or 0) + 1
      if counts[node] <= 5 then cast(cluster, id, "sleep", math.huge) end
    end
    cluster:sleep(6 * MINUTE)
    local rest = select(2, require "spec.support.operated".problems(cluster[1]))[7]
    assert.matches("^2 more processes", rest.text)
    assert.same({ 2, 4 }, { #rest.nodes, #rest.children })
  end)
end)

describe("growing_mailbox", function()
  -- Sends `first` casts, and then `count` every `every` ms. Each takes `ms`.
  local function feed(cluster, id, ms, first, count, every)
    cluster[1]:run(function()
      local spec = { id = id, start = { "server", "start" } }
      process.spawn(function()
        for _ = 1, first do phub.cast("h", spec, { "sleep", ms }) end
        while count do
          process.sleep(every)
          for _ = 1, count do phub.cast("h", spec, { "sleep", ms }) end
        end
      end)
    end)
  end

  it("names a child that has fallen behind for a minute, until it is restarted", function()
    local cluster <close> = start()
    feed(cluster, "a", 1000, 1100, 2, 1000)
    cluster:sleep(59000)
    assert.same({}, texts(cluster[1]))
    cluster:sleep(2000)
    local text = "^child a has a mailbox that keeps growing %(11%d%d unread%), in handle_cast at line " .. LINES.sleep
    assert.matches(text, table.concat(texts(cluster[1])))
    local problem = problems(cluster[1])[1]
    assert.same({ "growing_mailbox", "h", "a" }, { problem.kind, problem.hub, problem.child })
    assert.is_true(problem.allows_stop)
    cluster[1]:run(function() process.kill(phub.get_pid("h", "a"), "kill") end)
    assert.same({}, texts(cluster[1]))
  end)

  it("ignores short mailboxes, bursts, and backlogs that are steady or shrink", function()
    local cluster <close> = start()
    feed(cluster, "short", 1000, 1, 2, 1000)
    feed(cluster, "bursts", 15, 1100, 1100, 17000)
    feed(cluster, "steady", 1000, 1500, 5, 5000)
    feed(cluster, "shrinks", 1000, 1500)
    for _ = 1, 30 do
      cluster:sleep(4000)
      assert.same({}, texts(cluster[1]))
    end
  end)

  it("finds a plain process among many long mailboxes", function()
    local cluster <close> = start()
    cluster[1]:run(function()
      local pid
      for _ = 1, 40 do
        pid = process.spawn(DEEDS.sleep, math.huge)
        for _ = 1, 1024 do process.send(pid, true) end
      end
      process.spawn(function()
        while process.send(pid, true) do process.sleep(1000) end
      end)
    end)
    cluster:sleep(65000)
    local text = "^process %S+ has a mailbox that keeps growing %(1%d+ unread%), at line " .. LINES.sleep .. "$"
    assert.matches(text, table.concat(texts(cluster[1])))
  end)

  -- A simulated server works off its mailbox in no time, so this test supplies the verdict.
  it("names the definition of the next callback if the server is between two", function()
    local cluster <close> = start()
    cast(cluster, "a", "sleep", 0)
    cluster:sleep(100)
    local text = cluster[1]:run(function()
      local pid = phub.get_pid("h", "a")
      require "phub.core".growing_mailboxes = function() return { grows = { pid } } end
      gen_server.cast(pid, { "sleep", 0 })
      local found
      require "phub.inspect.troubles".growing_mailbox.find({ hub = { hub_id = "h" } }, function(x) found = x end)
      return found.text
    end)
    assert.matches("%(1 unread%), in handle_cast at [^ ]*troubles_spec.lua:" .. LINES.handle .. "$", text)
  end)
end)
