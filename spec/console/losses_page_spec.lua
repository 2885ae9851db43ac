-- slow: needs Chromium
-- timeout: 600
-- What the console says about durable children in memory while nodes are lost. The tests go on from each other's state.
local browsers = require "spec.support.browser"
local commands = require "spec.support.commands"
local console_page = require "spec.support.console_page"
local consoles = require "spec.support.console"
local eventually = require "spec.support.eventually"

local MS = commands.MS

describe("the console after losses", function()
  local names, nodes, browser, view = {}, {}, nil, nil

  local function phub(name, ...)
    local command = commands.phub { name, "--at", names[1], ... }
    return command:wait(MS).code == 0, command.errors .. command.out
  end

  local function start(i)
    nodes[i] = commands.phub { "run", "spec/support/inspected_app.lua", "--shell", "--name", names[i],
      "--join", table.concat(names, ",") }
  end

  setup(function()
    for i = 1, 3 do names[i] = commands.name() .. "@127.0.0.1" end
    for i = 1, 3 do start(i) end
    eventually(function() return select(2, phub("shell", "-e", '#phub.nodes "rooms"')) == "2\n" end, MS)
    assert(phub("shell", "-e",
      'for i = 1, 28 do require "spec.support.inspected".open("room" .. i, { durable = true }) end'))
    browser = browsers.start()
    view = console_page(browser:open(consoles.start(names[1]).address))
    view:see "Nothing is wrong"
  end)

  teardown(function()
    if browser then browser:stop() end
    for _, node in ipairs(nodes) do node:kill() end
    commands.finish()
  end)

  it("tells a drain from the loss before it, and keeps the focus below the banner on a narrow screen", function()
    view:set_screen "narrow"
    view:visit "hub?hub=rooms"
    view:focus ".place .chip"
    view.page:run "document.body.style.minHeight = '4000px'; document.activeElement.scrollIntoView()"
    nodes[3]:kill()
    view:see(names[3] .. " is lost", ".alerts")
    view:see(("after %s was lost"):format(names[3]), "table")
    eventually(function()
      return view.page:run [[const edges = element => element.getBoundingClientRect();
        return document.activeElement.matches('.chip') &&
          edges(document.activeElement).top >= edges(document.querySelector('.alerts')).bottom]]
    end, MS)
    view.page:run "document.body.style.minHeight = ''; scrollTo(0, 0)"
    assert(phub("drain", names[2]))
    view:see(("%s → %s\n\nbecause %s was drained"):format(names[2], names[1], names[2]), "table")
    for source, cause in view:text "table":gmatch "(%S+) → %S+%s+([^\n]+)" do
      assert.equal((source == names[3] and "after %s was lost" or "because %s was drained"):format(source), cause)
    end
    view:picture "moves"
  end)

  it("says for whom a sleeper waits, and why its state is missing", function()
    assert(phub("shell", "-e", [[require "spec.support.inspected".open("den", { durable = true, sleep_after = 1000 })
      phub.call("rooms", "den", { "add", 7 })]]))
    view:visit "process?target=den"
    view:see "count = 7"
    view:see("is asleep on", ".notice.plain")
    nodes[2]:kill()
    view:see("wait for " .. names[2], ".block .notice.warn")
    view:see("It cannot be read", ".card")
    assert.is_nil(view:text():find "`")
    view:picture "hindered"
  end)

  it("does not say that nothing is wrong when one node is back alone", function()
    view:visit ""
    view:see("has lost", ".problems")
    view:picture "has-lost"
    nodes[1]:kill()
    view:see("no other node does", ".alerts")
    start(1)
    view:see_no("has lost", ".problems")
    view:see(("children that save wait for %s, %s"):format(names[2], names[3]), ".problems")
    view:picture "alone"
  end)
end)
