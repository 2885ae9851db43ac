-- What the command and the metrics say about children that sleep. None of them wakes a child.
local http = require "socket.http"
local json = require "dkjson"
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local free_ports = require "spec.support.free_ports"
local os_process = require "spec.support.os_process"

local SLEEPERS = 40

local BOOT = [[
  local wallet = { starts = 0 }
  package.loaded.wallet = wallet
  function wallet.start() return phub.gen_server.start_link(wallet) end
  function wallet.init()
    wallet.starts = wallet.starts + 1
    return { euros = 0 }
  end
  function wallet.handle_call(state, euros)
    if euros == 1 then phub.gen_server.timer("rent", 3600000) end
    state.euros = state.euros + euros
    return state.euros
  end
  function wallet.handle_info() end
  assert(phub.start_link { hub_id = "h", storage = ... }) ]]

describe("children that sleep", function()
  local c, port

  local function phub(code, ...)
    local env = { PHUB_COOKIE = cluster.cookie, PHUB_NODE = c[1].address }
    local p = os_process.script("lua/bin/phub", { args = { ... }, env = env })
    p:close_stdin()
    assert.equal(code, p:wait().code, p.out .. p.errors)
    return p.out
  end
  local function get(path) return (assert(http.request(("http://127.0.0.1:%d%s"):format(port, path)))) end
  local function starts()
    return c[1]:eval "return require 'wallet'.starts" + c[2]:eval "return require 'wallet'.starts"
  end

  setup(function()
    port = free_ports(1)[1]
    c = cluster.start(0, { hub = false })
    c:add { node = ('{ status = "127.0.0.1:%d" }'):format(port) }
    c:add()
    c:settle()
    for _, node in ipairs(c) do node:eval(BOOT, folders.new()) end
    eventually(function() return #c[1]:eval "return phub.nodes 'h'" == 1 end)
    c[1]:eval([[
      for i = 0, ... do
        local spec = { id = "w" .. i, start = { "wallet", "start" }, durable = true }
        spec.sleep_after = i > 0 and 1000 or nil
        assert(phub.call("h", spec, i))
      end ]], SLEEPERS)
    eventually(function() return json.decode(phub(0, "status", "--json")).hubs[1].asleep == SLEEPERS end)
  end)
  teardown(function()
    c:stop()
    folders.remove()
  end)

  it("are shown as asleep, which is no failure", function()
    local before = starts()
    assert.matches("\nh +w2 +%(asleep%)\n", phub(0, "ps"))
    assert.matches(("\nh +all +%d +%%-\n.*\n +%%(asleep%%) +%d\n"):format(SLEEPERS + 1, SLEEPERS), phub(0, "status"))
    assert.matches("^hub h: w2 is asleep on %S+ until its next message\n$", phub(0, "why", "w2"))
    assert.matches("^hub h: w1 is asleep on %S+ until [%d-]+T[%d:]+[Z+-][%d:]* or its next message\n$",
      phub(0, "why", "w1"))
    local due = json.decode(phub(0, "state", "get", "w1")).timers.rent.due
    assert.equal(due // 1000, json.decode(phub(0, "why", "w1", "--json"))[1].nodes[1].wakes)

    assert.equal(SLEEPERS, select(2, phub(0, "ps"):gsub("%(asleep%)", "")))
    local metrics = get "/metrics"
    assert.matches('\nphub_hub_sleeping_children{hub="h"} ' .. SLEEPERS .. "\n", metrics)
    assert.not_matches("\nphub_[%a_]*waiting_children[^\n]* [1-9]", metrics)
    assert.equal(before, starts())
  end)

  it("are exported from their storages, and only a replaced one wakes", function()
    local before, sum = starts(), 0
    for line in phub(0, "state", "export"):gmatch "[^\n]+" do sum = sum + json.decode(line).state.euros end
    assert.equal(SLEEPERS * (SLEEPERS + 1) // 2, sum)
    assert.matches("already", phub(0, "state", "set", "w3", phub(0, "state", "get", "w3")))
    assert.equal(before, starts())

    phub(0, "state", "set", "w3", '{"state": {"euros": 100}}')
    eventually(function() return phub(0, "why", "w3"):find "asleep" and starts() == before + 1 end)
    assert.equal(102, c[2]:eval [[ return phub.call("h", "w3", 2) ]])
  end)
end)
