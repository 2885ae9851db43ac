-- What the application layer adds to a node's answers.
local os_process = require "spec.support.os_process"

local fixture = assert(loadfile("spec/inspect/extension_fixture.lua", "t", _ENV))()
local PROGRAM = fixture.PROGRAM
local assert_prints = fixture.assert_prints

describe("the extension of inspect", function()
  after_each(os_process.finish)

  it("is loaded on first use, without the parts that the program does not use", function()
    assert_prints(PROGRAM, "true\ttrue\t0", "loaded: operator")
  end)
end)
