-- slow: needs Chromium and nginx
local eventually = require "spec.support.eventually"
local gateway = require "spec.app.support.gateway"
local nginx = require "spec.app.support.nginx"
local os_process = require "spec.support.os_process"

local GAME, PAGES = "examples/game/game.lua", { "--static", "examples/game/public" }

local function shows(page, selector, text)
  eventually(function() return page:text(selector) == text, page:text "body" end, gateway.MS)
end

-- A click of the mouse, which is the second of a double click if `count` is 2.
local function click(page, selector, count)
  local at = page:run(([[
    const button = document.querySelector("%s");
    button.scrollIntoView();
    const box = button.getBoundingClientRect();
    return { x: box.x + box.width / 2, y: box.y + box.height / 2 };
  ]]):format(selector))
  for _, kind in ipairs { "mousePressed", "mouseReleased" } do
    page:ask("/goog/cdp/execute", {
      cmd = "Input.dispatchMouseEvent",
      params = { type = kind, x = at.x, y = at.y, button = "left", clickCount = count },
    })
  end
end

describe("the game's page and terminal client", function()
  local browser
  before_each(function() browser = require "spec.support.browser".start() end)
  after_each(function()
    browser:stop()
    gateway.finish()
  end)

  it("work without a secret, for two guests of one name who play twice", function()
    local url = gateway.serve(GAME, { args = PAGES }).url
    local first = browser:open(url)
    first:type("#name", "Zoë\n")
    shows(first, "#status", "Waiting for an opponent…")
    local second = browser:open(url)
    second:type("#name", "Zoë\n")
    shows(second, "#status", "Their turn.")
    shows(first, "#status", "Your turn.")
    eventually(function()
      second:type("#text", "a")
      return first:text "#typing" == "Your opponent is typing…"
    end, gateway.MS)
    first:type("#resign", "\n")
    shows(second, "#status", "You win: by resignation.")
    second:type("#play", "\n")
    shows(second, "#status", "Waiting for an opponent…")
    shows(first, "#mine", "Your wins: 0. Your rank: 2.")
    shows(first, "#status", "You lose: by resignation.")
    first:type("#play", "\n")
    shows(second, "#status", "Your turn.")
  end)

  it("ignore the second click of a double click, which hits the button that has replaced the first", function()
    local url = gateway.serve(GAME, { args = PAGES }).url
    local first = browser:open(url)
    first:type("#name", "ann\n")
    shows(first, "#status", "Waiting for an opponent…")
    local second = browser:open(url)
    second:type("#name", "bob\n")
    shows(first, "#status", "Your turn.")
    click(first, "#resign", 1)
    shows(first, "#status", "You lose: by resignation.")
    click(first, "#play", 2)
    shows(second, "#status", "You win: by resignation.")
    click(second, "#play", 1)
    shows(second, "#status", "Waiting for an opponent…")
    click(first, "#play", 1)
    shows(first, "#status", "Their turn.")
    click(first, "#resign", 2)
    first:type("#text", "still here\n") -- calls to one actor keep their order
    shows(second, "#chat", "ann still here")
    shows(second, "#status", "Your turn.")
  end)

  it("play each other behind nginx, through a kill of the page's gateway, and show text as text", function()
    local nodes = gateway.cluster(GAME, PAGES)
    local proxy = nginx(nodes)
    local page = browser:open(proxy.url)
    page:type("#name", "Zoë <b>\n")
    shows(page, "#status", "Waiting for an opponent…")
    local serving = eventually(function()
      for _, node in ipairs(nodes) do
        if node:metrics():find "\nphub_gateway_watched_actors 3\n" then return node end
      end
    end, gateway.MS)
    local terminal = gateway.own(os_process.start("luajit", {
      args = { "examples/game/terminal.lua", "<i>bob", "127.0.0.1:" .. proxy.port },
      env = { LD_PRELOAD = false, LUA_PATH = false, LUA_CPATH = false },
    }))
    for move = 1, 4 do
      shows(page, "#status", "Your turn.")
      if move == 2 then serving.process:kill() end
      page:run "document.querySelector('#board button').click()"
      if move == 4 then break end
      terminal:expect("Your turn", gateway.MS)
      terminal:write "2\n"
      terminal:expect("Their turn", gateway.MS)
      local count = "return document.querySelectorAll('i.seat2').length"
      eventually(function() return page:run(count) == move end, gateway.MS)
    end
    shows(page, "#status", "You win: four in a row.")
    shows(page, "#mine", "Your wins: 1. Your rank: 1.")
    terminal:expect("Your rank: 2", gateway.MS)
    terminal:write "<img src=x>\n"
    shows(page, "#chat", "<i>bob <img src=x>")
    page:run [[document.querySelector('#text').value = 'a\u001b[2Jb']]
    page:type("#text", "\n")
    terminal:expect("a %[2Jb", gateway.MS)
    terminal:write "/quit\n"
    assert.same({ code = 0 }, terminal:wait(gateway.MS), terminal.errors)
  end)
end)
