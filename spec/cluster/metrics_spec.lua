-- extra: needs promtool
-- What Prometheus, an orchestrator and systemd learn about a cluster, in good times and in an outage.
local http = require "socket.http"
local unix = require "socket.unix"
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"
local free_ports = require "spec.support.free_ports"
local os_process = require "spec.support.os_process"

local UNWATCHED = { env = { LD_PRELOAD = false } } -- by no sanitizer

describe("operating a cluster", function()
  local c, port, folder

  before_each(function()
    port = free_ports(1)[1]
    folder = select(2, os_process.sh("mktemp -d", nil, UNWATCHED)):match "%S+"
  end)
  after_each(function()
    if c then c:stop() end
    c = nil
    os_process.sh("rm -r " .. folder, nil, UNWATCHED)
    os_process.finish()
  end)

  local function get(path) return http.request(("http://127.0.0.1:%d%s"):format(port, path)) end

  -- The samples by name and labels, and the whole text.
  local function scrape()
    local text, samples = assert(get "/metrics"), {}
    for series, value in text:gmatch "\n(phub_[^\n]*) (%S+)" do samples[series] = assert(tonumber(value)) end
    return samples, text
  end

  local function promtool(args, input)
    local p = os_process.start("promtool", { args = args, env = UNWATCHED.env })
    p:write(input or "")
    p.stdin:shutdown()
    assert.same({ code = 0 }, p:wait(60000), p.out .. p.errors)
  end

  local function write(name, text)
    local file <close> = assert(io.open(folder .. "/" .. name, "w"))
    file:write(text)
    return folder .. "/" .. name
  end

  local function command(args, env)
    env = env or {}
    env.PHUB_COOKIE = cluster.cookie
    return os_process.script("lua/bin/phub", { args = args, env = env })
  end

  local function start_watched()
    c = cluster.start(0)
    c:add { node = ('{ status = "127.0.0.1:%d" }'):format(port) }
  end

  it("counts each call once, by hub, with its error and its duration", function()
    start_watched()
    c:add()
    c:settle()
    c[1]:eval [[
      local children = require "spec.support.children"
      assert(phub.start_link { hub_id = "other" })
      phub.start_children("h", children.specs(8), { awaitable = true }):await()
      for i = 1, 8 do assert(phub.call("h", "c" .. i, "args")) end
      assert(phub.gen_server.call({ hub = "h", child = "c1" }, { "sleep", 30 }))
      assert(phub.call("h", children.spec("late", { sleep = 30 }), "args")) -- waits for the start, then for the reply
      assert(phub.cast("h", "c1", "no call"))
      assert(not phub.call("h", "c2", { "sleep", math.huge }, 30))
      assert(not phub.call("h", "nobody", "args"))
      assert(not phub.call("other", children.spec "c3", "crash"))
    ]]
    local samples = scrape()
    for series, expected in pairs {
      ['calls_total{hub="h"}'] = 12, ['call_duration_seconds_count{hub="h"}'] = 12,
      ['call_duration_seconds_bucket{hub="h",le="+Inf"}'] = 12,
      ['call_errors_total{hub="h",code="timeout"}'] = 1, ['call_errors_total{hub="h",code="no_child"}'] = 1,
      ['calls_total{hub="other"}'] = 1, ['call_errors_total{hub="other",code="exit"}'] = 1,
      ['children{hub="h"}'] = 9, ['nodes{hub="h"}'] = 2, ['nodes{hub="other"}'] = 1,
      ['commit_duration_seconds_count{hub="h"}'] = 0, ['child_restarts_total{hub="h"}'] = 0,
    } do
      assert.equal(expected, samples["phub_hub_" .. series], series)
    end
    assert.is_true(samples['phub_hub_call_duration_seconds_bucket{hub="h",le="0.025"}'] <= 12 - 3)
    assert.is_true(samples['phub_hub_call_duration_seconds_sum{hub="h"}'] >= 3 * 0.03)
    eventually(function() return scrape()['phub_hub_child_restarts_total{hub="other"}'] == 1 end)
  end)

  it("counts the calls of the main chunk once, too", function()
    local p = os_process.lua [[
      local phub = require "phub"
      local hub = assert(phub.start_link { hub_id = "h" })
      for _ = 1, 3 do assert(hub:call(require "spec.support.children".spec "c", "args")) end
      hub:call("nobody", "args")
      print((require "phub.inspect.prometheus".text():match '\nphub_hub_calls_total{hub="h"} (%d+)'))
    ]]
    assert.equal("4", p:line())
    p:wait()
  end)

  it("measures a commit for each call to a durable child, since a read checks the fence", function()
    start_watched()
    local function commits(message)
      c[1]:eval([[
        local spec = require "spec.support.children".spec "d"
        spec.durable = true
        for _ = 1, 5 do assert(phub.call("h", spec, ...)) end
      ]], message)
      return scrape()['phub_hub_commit_duration_seconds_count{hub="h"}']
    end
    local before = commits "args"
    assert.equal(before + 5, commits { "add", 1 })
    assert.equal(before + 10, commits "args")
  end)

  it("writes what promtool accepts, whatever a hub is called", function()
    start_watched()
    c[1]:eval [[ assert(phub.start_link { hub_id = 'a "b" \\ \n\r\xff' }) ]]
    c[1]:eval([[ assert(phub.start_link { hub_id = "stored", storage = ... }) ]], folder .. "/stored")
    local samples, text = scrape()
    promtool({ "check", "metrics" }, text)
    assert.equal(0, samples[ [[phub_hub_children{hub="a \"b\" \\ \n\\x0d\\xff"}]] ])
    assert.matches('\nphub_build_info{version="' .. require "phub.core".version .. '",', text, 1, true)
  end)

  it("writes the program's metrics as promtool accepts them, whatever their labels are", function()
    start_watched()
    c[1]:eval [[
      local options = { help = 'A "b" \\ \n', labels = { "a", "b" }, max_series = 4 }
      local counter = phub.meter.counter("runs_total", options)
      local gauge, histogram = phub.meter.gauge("level", options), phub.meter.histogram("wait_seconds", options)
      phub.meter.histogram("unused_bytes", { buckets = {} })
      for _, value in ipairs { 'a"} 1\n\\', "\0\r\xff", "x" .. ("é"):rep(99), 1e300, true, "" } do
        for _ = 1, 2 do
          counter:add(1e308, { a = value })
          gauge:add(-1e308, { b = value })
          histogram:observe(1e-9, { a = value, b = value })
        end
      end]]
    local _, text = scrape()
    promtool({ "check", "metrics" }, text)
    assert.matches('\nruns_total{overflow="true"} +Inf\n', text, 1, true)
    assert.matches('\nwait_seconds_bucket{overflow="true",le="0.005"} 4\n', text, 1, true)
  end)

  it("has alert rules that pass their tests", function()
    promtool { "test", "rules", "examples/prometheus/alerts_test.yml" }
  end)

  it("shows that children wait for a missing node, stays ready, and forgets only that node", function()
    local app = write("app.lua", [[
      local phub = require "phub"
      local spec = require "spec.support.children".spec "d"
      spec.durable = true
      assert(phub.start_link { hub_id = "h", storage = arg[1] .. "/" .. phub.node.self(), child_specs = { spec } })
    ]])
    local ports = free_ports(3)
    port = ports[3]
    local a, b = "127.0.0.1:" .. ports[1], "127.0.0.1:" .. ports[2]
    local function run_a()
      return command { "run", app, folder, "--name", "a", "--listen", a, "--status", "127.0.0.1:" .. port }
    end
    local function ask(...)
      local args = { ... }
      table.move({ "--at", a }, 1, 2, #args + 1, args)
      local p = command(args)
      return p:wait().code, p.out .. p.errors
    end
    local nodes = { run_a(), command { "run", app, folder, "--name", "b", "--listen", b, "--join", a } }
    eventually(function() return get "/health" and scrape()['phub_hub_nodes{hub="h"}'] == 2 end)
    eventually(function() return ask("call", "d", "--value", '["add", 1]') == 0 end)
    assert.equal(0, scrape().phub_missing_nodes)
    for _, node in ipairs(nodes) do node:signal "stop" end
    for _, node in ipairs(nodes) do node:kill() end

    local again = run_a()
    eventually(function()
      return get "/health" and scrape()['phub_hub_waiting_children{hub="h",reason="state"}'] == 1
    end)
    local samples = scrape()
    assert.same({ 1, 1 }, { samples.phub_missing_nodes, samples['phub_hub_missing_nodes{hub="h"}'] })
    assert.equal(200, (select(2, get "/ready")))
    assert.matches("hub h: all children wait for b@127.0.0.1, whose storage", select(2, ask "status"), 1, true)
    assert.same({ 1, "phub: no node in view knows of b@127.0.0.2; hub h waits for b@127.0.0.1\n" },
      { ask("forget", "b@127.0.0.2") })
    assert.same({ 0, '{"node":"b@127.0.0.1"}\n' }, { ask("forget", "b@127.0.0.1", "--json", "--yes") })
    eventually(function()
      samples = scrape()
      return samples.phub_missing_nodes == 0 and samples['phub_hub_waiting_children{hub="h",reason="state"}'] == 0
    end)
    again:kill()
  end)

  it("is not ready while its new hub has not met a node that is up", function()
    c = cluster.start(1)
    c:add { node = ('{ status = "127.0.0.1:%d" }'):format(port) }
    c:settle()
    c[1]:eval [[ assert(phub.start_link { hub_id = "new" }) ]]
    c[1]:pause()
    c[2]:eval [[ assert(phub.start_link { hub_id = "new" }) ]]
    local text = get "/ready"
    c[1]:resume()
    assert.equal("hub new has not met the other nodes yet\n", text)
    eventually(function() return select(2, get "/ready") == 200 end)
  end)

  describe("under systemd", function()
    local manager, app

    before_each(function()
      manager = unix.dgram()
      assert(manager:bind(folder .. "/notify"))
      manager:settimeout(0)
      -- Each node starts its hub when a file of its name exists.
      app = write("app.lua", [[
        local phub = require "phub"
        while not io.open(arg[1] .. "/" .. phub.node.self()) do phub.process.sleep(10) end
        assert(phub.start_link { hub_id = "h" })
      ]])
    end)
    after_each(function() manager:close() end)

    local function notification() return eventually(function() return (manager:receive()) end) end

    it("a node reports why it is not ready, then that it is, then that it stops", function()
      local p = command({ "run", app, folder, "--name", "unit" }, { NOTIFY_SOCKET = folder .. "/notify" })
      assert.equal("STATUS=the node has no hub yet", notification())
      write("unit@127.0.0.1", "")
      eventually(function() return notification():find "^READY=1\n" end)
      p:signal "term"
      assert.matches("^STOPPING=1\n", notification())
      assert.same({ code = 143 }, p:wait())
    end)

    it("several nodes are ready when the last one is", function()
      local p = command({ "run", app, folder, "--name", "units", "-n", "2" }, { NOTIFY_SOCKET = folder .. "/notify" })
      write("units2@127.0.0.1", "")
      assert.equal("STATUS=1 of 2 nodes are ready", notification())
      write("units1@127.0.0.1", "")
      assert.equal("READY=1\nSTATUS=2 of 2 nodes are ready", notification())
      p:signal "term"
      p:wait(30000)
    end)
  end)
end)
