-- slow: needs Chromium
-- timeout: 600
-- The console's views of hubs and processes, in a cluster without actors.
-- PHUB_SPEC_SCREENSHOTS=DIRECTORY: also saves pictures of the views in both colour schemes.
local mime = require "mime"
local browsers = require "spec.support.browser"
local consoles = require "spec.support.console"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local commands = require "spec.support.commands"
local size = require "spec.support.size"

local MS = commands.MS
local MARKUP = [[<img src=x onerror=alert(1)><i>&amp;'#?%41+]]
local CROWD = size(3000, 100000)
local PICTURES = os.getenv "PHUB_SPEC_SCREENSHOTS"

describe("the console of a cluster without actors", function()
  local nodes, console, browser, page = {}, nil, nil, nil

  local function evaluate(code, node)
    local shell = commands.phub { "shell", "--at", node or nodes[1], "-e", code }
    assert(shell:wait(10 * MS).code == 0, shell.errors)
    return shell.out
  end

  local function see(text, selector)
    eventually(function()
      local shown = page:run(("return document.querySelector(%q)?.innerText ?? ''"):format(selector or "main"))
      return shown:find(text, 1, true), ("%s is not in: %s"):format(text, shown)
    end, MS)
  end

  local function click(text) eventually(function() return pcall(page.click, page, text) end, MS) end

  local function visit(view)
    page:run(("history.pushState(null, '', %q); dispatchEvent(new Event('hashchange'))"):format("#/" .. view))
  end

  local function count(selector) return page:run(("return document.querySelectorAll(%q).length"):format(selector)) end

  local function picture(name)
    local function emulate(what, how) page:ask("/goog/cdp/execute", { cmd = "Emulation." .. what, params = how }) end
    for _, scheme in ipairs(PICTURES and { "light", "dark" } or {}) do
      emulate("setDeviceMetricsOverride", { width = 1280, height = 900, deviceScaleFactor = 1, mobile = false })
      emulate("setEmulatedMedia", { features = { { name = "prefers-color-scheme", value = scheme } } })
      folders.write(("%s/%s-%s.png"):format(PICTURES, name, scheme), (mime.unb64(page:ask "/screenshot")))
    end
  end

  setup(function()
    for i = 1, 2 do nodes[i] = commands.name() .. "@127.0.0.1" end
    for i, name in ipairs(nodes) do
      commands.phub { "run", "spec/support/inspected_app.lua", "--shell",
        "--name", name, "--join", nodes[3 - i], "hall",
        "cellar", MARKUP }
    end
    eventually(function()
      local ok, text = pcall(evaluate, '#phub.nodes "rooms"')
      return ok and text == "1\n"
    end, MS)
    console = consoles.start(nodes[1])
    browser = browsers.start()
    page = browser:open(console.address)
    see "Hubs"
  end)

  teardown(function()
    if browser then browser:stop() end
    commands.finish()
  end)

  it("draws the nodes with their children, and shows a move, a restart and a problem as they happen", function()
    picture "overview"
    click "rooms"
    see(MARKUP, ".places")
    assert.same({ 2, 3, 0 }, { count ".place", count ".place .chip", count "main img" })
    evaluate [[
      local here = phub.get_pid("rooms", "hall").node
      assert(phub.migrate_child("rooms", "hall", here == phub.node.self() and phub.node.list()[1] or phub.node.self()))
      phub.cast("rooms", "cellar", { "fail", "no light" })]]
    see("hall", ".place .chip.moved")
    see("cellar", ".place .chip.restarted")
    see("hall\tmoved", "table")
    picture "hub"
    evaluate 'require "spec.support.inspected".open("attic", {}, "crash")'
    see "Waiting for a restart"
    see("1 child waits (backoff)", ".problems")
    picture "problem"
    evaluate 'phub.stop_child("rooms", "attic")'
  end)

  it("links a child to its state, stack, messages and ties, which stay text", function()
    evaluate(([[
      local list = {}
      for i = 1, 500 do list[i] = i end
      phub.call("rooms", "hall", { "set", { [%q] = %q, list = list } })
      phub.cast("rooms", "hall", { "hang" })
      phub.cast("rooms", "hall", { "set", { %q } })]]):format(MARKUP, MARKUP, MARKUP))
    visit "hub?hub=rooms"
    click "hall"
    see "It sleeps"
    see "inspected.lua:"
    see(('["%s"] = "%s"'):format(MARKUP, MARKUP))
    see(('{ "set", { "%s" } }'):format(MARKUP))
    see "Links"
    assert.equal(0, count "main img")
    picture "process"
    click "state.list"
    see "[31] = 31"
    visit "hub?hub=rooms"
    click "onerror"
    see "It is idle"
  end)

  it("shows a supervisor's tree, and sorts and filters the processes", function()
    evaluate [[
      local leaf = { id = "leaf", start = { "spec.support.inspected", "start" } }
      local top = phub.supervisor.start_link { children = { leaf } }
      process.unlink(top)
      process.register("top", top)
      process.kill(phub.supervisor.which_children(top)[1].pid, "kill")
      process.register("hoarder", process.spawn(function(text) process.sleep(#text) end, ("x"):rep(3000000)))]]
    click "Processes"
    see("hall", "tbody tr")
    picture "processes"
    click "Memory"
    see("hoarder", "tbody tr")
    visit "processes?text=top"
    see "1 on all nodes"
    click "top"
    see("leaf 1 restart", ".tree")
  end)

  it("stays small with a crowd of children, and finds one of them", function()
    evaluate(([[
      local specs = {}
      for i = 1, %d do specs[i] = { id = "room" .. i, start = { "spec.support.inspected", "start" } } end
      local started = phub.start_children("rooms", specs, { awaitable = true, timeout = 300000 })
      assert(started:await():format())]]):format(CROWD))
    visit "hub?hub=rooms"
    see "A dot is"
    assert.is_true(count "main *" < 1000)
    picture "crowd"
    visit "hub?hub=rooms&text=room2999"
    see("room2999", ".places")
  end)
end)
