-- The mode of the garbage collector on a node with many processes.
local os_process = require "spec.support.os_process"

-- Prints the mode with few processes, with many, and after the program has changed it back.
local PROGRAM = [[
  local phub = require "phub"
  local function mode_with(processes)
    for _ = 1, processes do phub.process.spawn(phub.process.receive) end
    return collectgarbage "generational"
  end
  collectgarbage "generational"
  assert(phub.node.start { name = ("gc-%%d@127.0.0.1"):format(require "luv".os_getpid()), incremental_gc = %s })
  phub.run(function() print(mode_with(19000), mode_with(1000), mode_with(1000)) end)
]]

local function modes(option)
  local program = os_process.lua(PROGRAM:format(option))
  assert.same({ code = 0 }, program:wait(), program.errors)
  return program:line()
end

describe("the garbage collector", function()
  after_each(os_process.finish)

  it("of Lua 5.4 becomes incremental once, at 20,000 processes", function()
    local mode = _VERSION == "Lua 5.4" and "incremental" or "generational"
    assert.equal(("generational\t%s\tgenerational"):format(mode), modes "nil")
  end)

  it("keeps its mode with incremental_gc = false", function()
    assert.equal("generational\tgenerational\tgenerational", modes "false")
  end)
end)
