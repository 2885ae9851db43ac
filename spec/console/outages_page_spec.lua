-- slow: needs Chromium
-- timeout: 600
-- The console while nodes freeze, are cut off and are killed. Each node and the console have a network namespace, so
-- the console finds a node only by its address. The tests go on from each other's state.
local browsers = require "spec.support.browser"
local commands = require "spec.support.commands"
local console_page = require "spec.support.console_page"
local consoles = require "spec.support.console"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local network = require "spec.support.network"
local os_process = require "spec.support.os_process"

local MS = commands.MS
local ONE, TWO, THREE = "one@10.77.0.1", "two@10.77.0.2", "three@10.77.0.3"
local NAMES, CONSOLE = { ONE, TWO, THREE }, 4
local ROOMS = 12

local missing = network.missing()
if missing then return describe("the console in outages", function() pending(missing) end) end

describe("the console in outages", function()
  local net, browser, view
  local nodes = {}

  local function phub(host, args)
    local options = net:host(host)
    options.env.PHUB_COOKIE = "the-cookie-of-this-spec"
    return commands.phub(args, { within = options.within, env = options.env })
  end

  local function start(i, join)
    local args = { "run", "spec/support/inspected_app.lua", "--name", NAMES[i], "--listen", "0.0.0.0:7000",
      "--advertise", net:address(i), "--join", net:address(join) }
    for room = 1, ROOMS do table.insert(args, "room" .. room) end
    nodes[i] = phub(i, args)
  end

  local function tunnel(from, to, within)
    local process = os_process.script("spec/support/tunnel_main.lua", { args = { from, to }, within = within })
    return commands.own(process):expect("^ready (%d*)", MS)
  end

  local function see_state(name, state) view:see(("%s\t%s"):format(name, state)) end

  -- The node that the console asks, and another one that is up.
  local function asked_and_other()
    view:see "as seen by"
    local is_two = eventually(function() return view:text():match "as seen by (%S+)" end, MS) == TWO
    return is_two and 2 or 3, is_two and 3 or 2
  end

  local function moves() return tonumber(view:text ".tiles":match "(%d+)%s+moves?") end

  setup(function()
    net = network.open(4)
    start(1, 1)
    eventually(function() return phub(CONSOLE, { "status", "--at", net:address(1) }):wait(MS).code == 0 end, MS)
    local console = consoles.of(phub(CONSOLE, { "console", "--at", net:address(1) }))
    local socket = folders.new() .. "/console"
    tunnel(socket, tostring(console.port), net:host(CONSOLE).within)
    browser = browsers.start()
    view = console_page(browser:open(("http://127.0.0.1:%s/#token=%s"):format(tunnel("0", socket), console.secret)))
    view:see "Nothing is wrong"
    start(2, 1)
    start(3, 1)
    see_state(TWO, "up")
    see_state(THREE, "up")
  end)

  teardown(function()
    if browser then browser:stop() end
    for _, node in pairs(nodes) do node:kill() end
    net:close()
    commands.finish()
  end)

  it("goes on with a node that has joined after its start, when its own freezes", function()
    view:visit "hub?hub=rooms"
    view:see("moved", "table")
    eventually(function() return view:count ".place.up" == 3 end, MS)
    nodes[1]:signal "stop"
    view:see(ONE, ".place:is(.silent, .lost)")
    view:see("This is what t", ".alerts")
    view:picture "frozen"
    view:see(ONE .. " is lost", ".alerts")
    view:see(ONE, ".place.lost")
    view:see(("after %s was lost"):format(ONE), "table")
    view:picture "lost"
  end)

  it("keeps a killed node in view as lost", function()
    nodes[1]:kill()
    view:visit ""
    see_state(ONE, "lost")
    view:see(ONE, ".problems")
    view:picture "lost-overview"
  end)

  it("turns to another node when its link is cut, which the nodes do not notice", function()
    local asked, other = asked_and_other()
    net:split({ CONSOLE }, { asked })
    view:see("as seen by " .. NAMES[other])
    see_state(NAMES[asked], "up")
    net:heal()
  end)

  it("says in every view that no node answers, and how old its data is", function()
    for _, case in ipairs { { "process?target=room1", "It is idle" }, { "usage", "Largest in the storage" } } do
      view:visit(case[1])
      view:see(case[2])
      net:split({ CONSOLE }, { 2, 3 })
      view:see("does not answer", ".alerts .bad")
      view:see(" s old", ".alerts .bad")
      view:see(case[2], ".stale")
      net:heal()
      eventually(function() return view:count ".stale" == 0 end, MS)
    end
  end)

  it("keeps a stopped node's share of the moves, and does not call that node lost", function()
    view:visit ""
    local _, other = asked_and_other()
    view:visit "hub?hub=rooms"
    local before = eventually(moves, MS)
    nodes[other]:signal "term"
    eventually(function() return view:count ".place.up" == 1 and view:count ".place.up .chip" == ROOMS end, MS)
    eventually(function() return moves() > before end, MS)
    view:see_no(NAMES[other], ".alerts")
    view:see(("because %s was stopped"):format(NAMES[other]), "table")
    view:see_no(NAMES[other] .. " was lost", "table")
  end)

  it("claims nothing after kill -9 of all nodes, and goes on when one is back", function()
    view:visit ""
    local asked = asked_and_other()
    see_state(NAMES[asked], "up")
    nodes[asked]:kill()
    view:see(NAMES[asked] .. " does not answer, and no other node does", ".alerts")
    view:see(" s old", ".alerts")
    see_state(NAMES[asked], "unknown")
    assert.is_nil(view:text():find "%d problem")
    view:picture "dead"
    start(1, 1)
    view:see("as seen by " .. ONE)
    see_state(ONE, "up")
  end)
end)
