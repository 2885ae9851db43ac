-- The pauses between attempts. Journals and timers hold them, so their sequences must not change.
local backoff = require "phub.internal.backoff"

describe("a backoff", function()
  local pauses = backoff(100, 1000)

  it("doubles up to its limit, by the previous pause or by the number of failures", function()
    local pause = pauses.first
    for failures, expected in ipairs { 100, 200, 400, 800, 1000, 1000 } do
      assert.same({ expected, expected }, { pause, pauses:nth(failures) })
      pause = pauses:after(pause)
    end
  end)

  it("grows by another factor", function()
    local steep = backoff(10, 30000, 10)
    assert.same({ 200, 30000 }, { steep:after(20), steep:after(10000) })
    assert.same({ 10, 1000, 30000 }, { steep:nth(1), steep:nth(3), steep:nth(math.maxinteger) })
  end)

  it("stays at its limit after any number of failures", function()
    for _, failures in ipairs { 32, 64, 65, math.maxinteger } do assert.equal(1000, pauses:nth(failures)) end
  end)
end)
