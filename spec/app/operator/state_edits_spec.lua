-- What `phub state set` takes for an edit that it cannot obey, or for the damage of a tool.
local edits = require "phub.command.state.edits"

describe("the input of phub state set", function()
  local HOUR_MS, DUE = 3600000, 1800000000000

  it("may have an interval that has fired since, but none with another due time", function()
    local function check(due)
      return edits.check_timers({ rent = { due = due, every = HOUR_MS } }, { rent = { due = DUE, every = HOUR_MS } })
    end
    assert.is_nil(check(nil))
    for _, due in ipairs { DUE, DUE + 5, DUE - HOUR_MS, DUE - 7 * HOUR_MS - 20 } do assert.is_nil(check(due)) end
    for _, due in ipairs { DUE + HOUR_MS, DUE - HOUR_MS // 2, 0, "now" } do assert.matches("rent", check(due)) end
  end)

  local function check(saved, given)
    return edits.check_numbers(assert(edits.large_numbers { given }), edits.large_numbers { saved })
  end

  it("must not have a saved integer as a tool prints its double", function()
    local ID = 1234567890123456789
    for _, given in ipairs { 1234567890123456800, 1234567890123456768, ID + 0.0 } do
      assert.matches("rounded", check(ID, given))
      assert.matches("rounded", check(-ID, -given))
    end
    assert.matches("rounded", check(9007199254740993, 9007199254740992))
    assert.matches("rounded", check(9000000000000001100, 9000000000000001000)) -- the double ends with 1024
  end)

  it("may have the neighbour of a saved integer", function()
    for _, step in ipairs { -1, 1, 100 } do assert.is_nil(check(1234567890123456789, 1234567890123456789 + step)) end
  end)
end)
