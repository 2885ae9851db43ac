-- `phub serve` ends when another process takes its node's name.
-- timeout: 120
local folders = require "spec.support.folders"
local os_process = require "spec.support.os_process"

local fixture = assert(loadfile("spec/cluster/replaced_fixture.lua", "t", _ENV))()
local it_makes_exit = fixture.it_makes_exit

describe("a node whose name another process has taken", function()
  after_each(function()
    os_process.finish()
    folders.remove()
  end)

  it_makes_exit("serve", [[ require "phub.actor"("counter", {}) ]])
end)
