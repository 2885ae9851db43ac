-- extra: spends the real bounds on work and CPU time
-- timeout: 900
local support = require "spec.app.simulate.support"

describe("phub simulate reports", function()
  after_each(support.finish)

  for name, case in pairs {
    ["a loop with its steps"] = { support.box "while self.n do end self.n = 1", 'app.lua:2: a loop.*"go".*"go"' },
    ["a loop of slow C calls"] = {
      'local text = ("x"):rep(3000)\nlocal function scan() while true do text:find ".-y" end end\nactor.on_start(scan)',
      "app.lua:2: a loop in this function",
    },
    ["one endless C call"] = { support.box '("x"):rep(999):find ".-.-.-.-.-y"', "app.lua:2: a library function" },
  } do
    it(name, function()
      local code, out = support.simulate(support.save(case[1]))
      assert.equal(1, code)
      assert.matches("^error: endless: " .. case[2], out)
    end)
  end
end)
