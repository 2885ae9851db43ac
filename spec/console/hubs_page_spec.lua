-- slow: needs Chromium
-- timeout: 600
-- The console's views of hubs and processes, in a cluster without actors.
local browsers = require "spec.support.browser"
local console_page = require "spec.support.console_page"
local consoles = require "spec.support.console"
local eventually = require "spec.support.eventually"
local commands = require "spec.support.commands"
local size = require "spec.support.size"

local MS = commands.MS
local MARKUP = [[<img src=x onerror=alert(1)><i>&amp;'#?%41+]]
local CROWD = size(3000, 100000)

describe("the console of a cluster without actors", function()
  local nodes, console, browser, view = {}, nil, nil, nil

  local function evaluate(code, node)
    local shell = commands.phub { "shell", "--at", node or nodes[1], "-e", code }
    assert(shell:wait(10 * MS).code == 0, shell.errors)
    return shell.out
  end

  local function see(...) view:see(...) end
  local function click(text) view:click(text) end
  local function visit(address) view:visit(address) end
  local function count(selector) return view:count(selector) end
  local function picture(name) view:picture(name) end

  setup(function()
    for i = 1, 2 do nodes[i] = commands.name() .. "@127.0.0.1" end
    for i, name in ipairs(nodes) do
      commands.phub { "run", "spec/support/inspected_app.lua", "--shell",
        "--name", name, "--join", nodes[3 - i], "--label", "floor=" .. i,
        "hall", "cellar", MARKUP }
    end
    eventually(function()
      local ok, text = pcall(evaluate, '#phub.nodes "rooms"')
      return ok and text == "1\n"
    end, MS)
    console = consoles.start(nodes[1])
    browser = browsers.start()
    view = console_page(browser:open(console.address))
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
    see("on request", "table")
    picture "hub"
    evaluate 'require "spec.support.inspected".open("attic", {}, "crash")'
    see "Waiting for a restart"
    see("1 child waits for a restart", ".problems")
    picture "problem"
    visit ""
    click "1 child waits for a restart"
    see "Why children wait"
    see("no roof", "table")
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

  it("leads from a slow crash loop to its error, its line and its count in one click", function()
    evaluate [[
      require "spec.support.inspected".open "boiler"
      process.register("stoker", process.spawn(function()
        while true do
          phub.cast("rooms", "boiler", { "fail", "no coal" })
          process.sleep(2500)
        end
      end))]]
    visit ""
    see("boiler crashes", ".problems")
    picture "crashes-overview"
    click "boiler"
    see("no coal", ".notice.bad")
    see("inspected.lua:", ".notice.bad b")
    assert.is_true(tonumber(eventually(function() return view:text():match "failed (%d+) times" end, MS)) >= 3)
    picture "crashes"
    evaluate 'process.kill(process.whereis "stoker", "kill") phub.stop_child("rooms", "boiler")'
  end)

  it("leads from a problem to each of its children, and to the errors of workers and temporary children", function()
    evaluate [[
      local inspected = require "spec.support.inspected"
      for i = 1, 22 do inspected.open("oven" .. i, {}, "crash") end
      local start = { "spec.support.inspected", "start_house", { "porter" } }
      inspected.open("house", { start = start, type = "supervisor" })
      local job = { id = "job", start = { "spec.support.inspected", "start" }, restart = "temporary" }
      local porter = { "porter", phub.get_pid("rooms", "house").node }
      process.register("stoker", process.spawn(function()
        while true do
          phub.gen_server.cast(porter, { "fail", "no `key`" })
          phub.call("rooms", job, { "fail", "no work" })
          process.sleep(1000)
        end
      end))]]
    visit ""
    eventually(function() return count ".problems a[href*='target=oven']" == 22 end, MS)
    see("the worker porter of house crashes there", ".problems")
    see("job crashes there", ".problems")
    view:type(".problems summary", "\n")
    picture "loops"
    view:type(".problems details a", "\n")
    see("no roof", ".notice.bad")
    for id, text in pairs { house = "no `key`", job = "no work" } do
      visit ""
      click(id)
      see(text, ".notice.bad")
      see("inspected.lua:", ".notice.bad b")
      picture("loop-" .. id)
    end
    evaluate [[
      process.kill(process.whereis "stoker", "kill")
      for i = 1, 22 do phub.stop_child("rooms", "oven" .. i) end
      phub.stop_child("rooms", "house")]]
  end)

  it("tells the children of two hubs with one id apart, in their failures and in the tail", function()
    evaluate [[
      process.unlink(assert(phub.start_link { hub_id = "tents" }).pid)
      local spec = { id = "twin", start = { "spec.support.inspected", "start" } }
      for _, hub in ipairs { "rooms", "tents" } do
        assert(phub.start_child(hub, spec, { awaitable = true }):await():format())
      end
      process.register("caller", process.spawn(function()
        while true do
          for _, hub in ipairs { "rooms", "tents" } do phub.call(hub, "twin", { "set", { hub } }) end
          process.sleep(200)
        end
      end))]]
    visit "tail?target=twin"
    see("hub rooms", "table")
    see("hub tents", "table")
    visit "process?target=twin&hub=tents"
    view:type("main header .button", "\n")
    eventually(function() return count "tbody tr" > 3 end, MS)
    assert.is_nil(view:text "table":find "rooms")
    evaluate 'for _, hub in ipairs { "rooms", "tents" } do phub.cast(hub, "twin", { "fail", "rain in " .. hub }) end'
    view:type("main", "/twin\n")
    see "rain in rooms"
    see "rain in tents"
    picture "twins"
    evaluate 'process.kill(process.whereis "caller", "kill")'
  end)

  it("keeps the focus and the order of equal rows through refreshes", function()
    local function pids()
      return view.page:run "return [...document.querySelectorAll('td:first-child code')].map(code => code.innerText)"
    end
    visit "processes"
    view:focus "a[href*='target=hall']"
    evaluate 'for i = 1, 30 do require "spec.support.inspected".open("shed" .. i) end'
    see "shed30"
    local shown = pids()
    table.remove(shown, 1) -- hall has an unread message
    local ordered = { table.unpack(shown) }
    table.sort(ordered)
    assert.same(ordered, shown)
    assert.equal("hall", view:focused())
    view:focus "a[href*='target=shed30']"
    evaluate 'for i = 1, 29 do phub.stop_child("rooms", "shed" .. i) end'
    view:see_no "shed1"
    assert.equal("shed30", view:focused())

    visit "hub?hub=rooms"
    evaluate 'phub.cast("rooms", "shed30", { "fail", "once" })'
    view:focus "tbody tr:first-child a[href*='target=shed30']"
    evaluate 'phub.cast("rooms", "cellar", { "fail", "once" })'
    see("cellar", "tbody tr")
    assert.equal("shed30", view:focused())
  end)

  it("shows a new hub of another node, whatever the bytes of its id, with its problems and its processes", function()
    visit ""
    evaluate([[
      process.unlink(assert(phub.start_link { hub_id = "caf\xe9" }).pid)
      local spec = { id = "oven", start = { "spec.support.inspected", "start", { "crash" } } }
      phub.start_child("caf\xe9", spec)]], nodes[2])
    see("caf", "nav")
    see("caf\u{FFFD}{e9}\t1")
    see("oven crashes", ".problems")
    click "oven"
    see("no roof", ".notice.bad")
    click "caf"
    see("oven", ".places")
    evaluate('phub.stop_child("caf\\xe9", "oven")', nodes[2])
    visit "processes?text=caf"
    see("caf", "tbody")
  end)

  it("reaches every part of a state, also through a binary key and a long one", function()
    evaluate [[
      require "spec.support.inspected".open "_private"
      local fields = { sum = 0.1 + 0.2, ["\xff"] = { ("b"):rep(300) .. "binary end" } }
      fields[("k"):rep(300) .. "key end"] = ("v"):rep(300) .. "value end"
      for i = 1, 5 do
        fields["group" .. i] = {}
        for k = 1, 25 do fields["group" .. i][k] = ("x"):rep(300) .. i .. "/" .. k end
      end
      phub.call("rooms", "_private", { "set", fields })]]
    view:type("main", "/_private\n")
    see "sum = 0.30000000000000004"
    picture "parts"
    for text, ending in pairs { ["state.group5[25]"] = "x5/25", ["{ff}"] = "binary end", ["[key of <307"] = "key end",
      ["state[<307"] = "value end" } do
      visit "process?target=_private"
      click(text)
      see(ending)
    end
  end)

  it("leads from a child to its tail, which shows messages and replies only on request", function()
    visit "tail"
    see "Name a child"
    assert.equal(0, count ".notice")
    visit "process?target=_private"
    see "It is idle"
    view:type("main header .button", "\n")
    evaluate [[process.register("caller", process.spawn(function()
      while true do
        phub.call("rooms", "_private", { "refuse", "x" })
        phub.call("rooms", "_private", { "set", { secret = "a  b" } })
        process.sleep(200)
      end
    end))]]
    see("handle_call", "table")
    assert.is_nil(view:text():find "secret")
    view:type(".switch input", " ")
    see('handle_call(["set",{"secret":"a  b"}])', "table")
    see("true", "table")
    assert.equal("checkbox", view:focused())
    picture "messages"
    evaluate 'process.kill(process.whereis "caller", "kill")'
  end)

  it("shows the labels of nodes, and filters a hub's children and their events by tag", function()
    evaluate [[
      local function open(id, tag)
        local spec = { id = id, start = { "spec.support.inspected", "start" } }
        local options = { awaitable = true, child_metadata = { [id] = { tag = tag } } }
        assert(phub.start_child("rooms", spec, options):await():format())
        phub.cast("rooms", id, { "fail", "once" })
      end
      open("suite", "acme")
      open("loft", "globex")]]
    visit ""
    see("floor=2", "table")
    visit "hub?hub=rooms"
    see("floor=1", ".place .labels")
    see("loft", "table")
    view:type(".filter [name=tag]", "acme\n")
    eventually(function() return count ".place .chip" == 1 and count "tbody tr" == 1 end, MS)
    see("suite", ".places")
    see("suite", "table")
    picture "tag"
  end)

  it("fits a long id on a narrow screen", function()
    local id = ("w"):rep(1024)
    evaluate(('require "spec.support.inspected".open %q'):format(id))
    view:set_screen "narrow"
    for address, text in pairs { ["hub?hub=rooms"] = "www", processes = "www", ["process?target=" .. id] = "idle" } do
      visit(address)
      see(text)
      assert.is_false(view:is_too_wide(), address)
    end
    view:set_screen "light"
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
    visit "hub?hub=rooms&text=room2"
    eventually(function() return (view:text ".places" .. "\n"):find "room2\n" end, MS)
    visit "hub?hub=rooms"
    evaluate 'phub.cast("rooms", "room2777", { "fail", "once" })'
    see("room2777", ".places")
    evaluate 'phub.stop_child("rooms", "room2777")'
    view:see_no("room2777", ".places")
    assert.matches("room2777", view:text "table")
  end)
end)
