-- The times in the report of a stuck child have the format of all others.
local os_process = require "spec.support.os_process"

describe("the time of a stuck child", function()
  after_each(os_process.finish)

  for zone, text in pairs { ["NST3:30"] = "2026-03-02T09:34:00-03:30", UTC0 = "2026-03-02T13:04:00Z" } do
    it("names the offset of the zone " .. zone, function()
      local code = 'print(require "phub.app.operator.stuck".time_text(1772456640050))'
      local program = os_process.lua(code, { env = { TZ = zone } })
      assert.equal(0, program:wait(60000).code, program.errors)
      assert.equal(text .. "\n", program.out)
    end)
  end
end)
