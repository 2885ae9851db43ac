-- extra: needs LuaJIT
local gateway = require "spec.app.support.gateway"
local logs = require "spec.support.logs"
local os_process = require "spec.support.os_process"

local GAME, MS = "examples/game/game.lua", gateway.MS

local function join(name, address, interpreter)
  return gateway.own(os_process.start(interpreter or "lua5.4", {
    args = { "examples/game/terminal.lua", name, address },
    env = { LD_PRELOAD = false, LUA_PATH = false, LUA_CPATH = false },
  }))
end

describe("the game's terminal client", function()
  after_each(gateway.finish)

  it("takes a URL, trims lines, and sends neither numbers nor commands as chat", function()
    local node = gateway.serve(GAME)
    local ann = join("ann", node.url .. "/")
    ann:expect("Waiting for an opponent", MS)
    ann:write "hello?\n"
    ann:expect("no opponent yet", MS)
    local bob = join("bob", node.url, "luajit")
    ann:expect("Your turn", MS)
    for _, case in ipairs {
      { "8", "Choose a column from 1 to 7" }, { "/help", "The commands are" }, { ("x"):rep(401), "too long" },
      { "/resing", "The commands are" },
    } do
      ann:write(case[1] .. "\n")
      ann:expect(case[2], MS)
    end
    ann:write "4 \n 8 is too far \n"
    bob:expect("8 is too far", MS)
    local _, match = node:get "/match/1"
    assert.same({ 1 }, match.columns[4])
    assert.same({ { seat = 1, text = "8 is too far" } }, match.chat)
    ann:write " /quit \n"
    assert.same({ code = 0 }, ann:wait(MS), ann.errors)
  end)

  it("shows that the server is unreachable until the server is back", function()
    local node = gateway.serve(GAME)
    local ann = join("ann", node.url)
    ann:expect("Waiting for an opponent", MS)
    node.process:kill()
    ann:expect("The server is unreachable", MS)
    node:start()
    ann:expect("an opponent", MS) -- ann waits again, or has lost her place during a long restart
  end)

  it("ends quietly at Ctrl-C", function()
    local ann = join("ann", gateway.serve(GAME).url)
    ann:expect("Waiting for an opponent", MS)
    ann:signal "int"
    assert.same({ code = 130 }, ann:wait(MS), ann.errors)
    logs.assert_empty(ann.errors)
  end)

  it("explains that it has no TLS", function()
    local ann = join("ann", "https://127.0.0.1:" .. gateway.serve(GAME).port)
    assert.same({ code = 1 }, ann:wait(MS))
    assert.matches("only http:// is supported", ann.errors)
  end)
end)
