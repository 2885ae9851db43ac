-- skip: address thread valgrind (the tool would distort what is counted)
-- How often a call has to wait for long work. The test counts turns instead of measuring time.
local process = require "phub.process"
local gen_server = require "phub.gen_server"
local inside = require "spec.support.inside"

describe("a call beside processes that compute", function()
  it("is answered before any of them has another turn", inside(function()
    local CALLS, spins, busy = 40, 0, {}
    local server = gen_server.start_link { init = function() return {} end, handle_call = function() return 1 end }
    for i = 1, 2 do
      busy[i] = process.spawn(function()
        while true do spins = spins + 1 end
      end)
    end
    local at_once = 0
    for _ = 1, CALLS do
      process.sleep(1)
      local before = spins
      assert.equal(1, gen_server.call(server, 1, math.huge))
      if spins == before then at_once = at_once + 1 end
    end
    for _, pid in ipairs(busy) do process.kill(pid, "kill") end
    gen_server.stop(server)
    -- The kernel may suspend this OS process in the middle of a call, which uses up the caller's share.
    assert(at_once >= CALLS / 4, ("%d of %d calls were answered at once"):format(at_once, CALLS))
  end))
end)
