-- extra: needs Lua 5.1
-- skip: address thread valgrind (runs only Lua 5.1)
local os_process = require "spec.support.os_process"

local MODULES = [[phub phub.command phub.copas phub.coroutine phub.cqueues phub.gen_server phub.hook_manager
  phub.json phub.luv phub.node phub.process phub.socket phub.start_result phub.stop_result phub.supervisor
  phub.testing phub.topic phub.future phub.hook phub.os_process phub.log phub.meter]]

local function it_is_told(module)
  it("is told by " .. module .. " which Lua it needs", function()
    local result, _, errors = os_process.sh("lua5.1 -l " .. module .. " -e ''", nil, {
      env = { LD_PRELOAD = false, LUA_PATH = "lua/?.lua;lua/?/init.lua" },
    })
    assert.same({ code = 1 }, result)
    assert.matches("phub needs Lua 5.4 or 5.5, and this is Lua 5.1: run lua5.4", errors, 1, true)
  end)
end

describe("Lua 5.1", function()
  for module in MODULES:gmatch "%S+" do
    it_is_told(module)
  end
end)
