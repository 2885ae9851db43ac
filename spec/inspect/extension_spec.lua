-- What the application layer adds to a node's answers, and that a node works without it.
local os_process = require "spec.support.os_process"

local fixture = assert(loadfile("spec/inspect/extension_fixture.lua", "t", _ENV))()
local PROGRAM = fixture.PROGRAM
local assert_prints = fixture.assert_prints

describe("the extension of inspect", function()
  after_each(os_process.finish)

  it("is not needed by hubs", function()
    assert_prints('package.preload["phub.app"] = error\n' .. PROGRAM, "true\tfalse\tnil", "loaded: ")
  end)
end)
