-- Which calls the rule `always` sees.
local support = require "spec.app.simulate.support"

local OPTIONS = [[reads = { "read" },
  public = { go = "", read = "", refuse = "", raise_refusal = "", remove = "" }]]
local APP = support.box("self.n = 1", OPTIONS) .. [[
  function Box:read() return self.n end
  function Box:refuse() return nil, "no" end
  function Box:raise_refusal() assert(actor "box"("other"):refuse()) end
  function Box:remove() actor.delete() end]]
local RULES = [[return { always = { box = function(_, _, call) assert(call.method == "go", "seen") end } }]]

--- Calls these methods of one actor in turn.
local function replay(...)
  local steps = {}
  for id, method in ipairs { ... } do
    steps[id] = { "call", type = "box", name = "a", method = method, user = "ann", id = id }
  end
  return support.replay(APP, RULES, steps)
end

describe("always", function()
  after_each(support.finish)

  it("runs after a method that returns a refusal", function()
    assert.matches("after box.refuse: seen", replay("go", "refuse"))
  end)

  it("does not run after a reader, or after a method that is rolled back", function()
    assert.equal("passes", replay("go", "read", "raise_refusal"))
  end)

  it("does not run after a method that leaves no actor", function()
    assert.equal("passes", replay("refuse", "go", "remove"))
  end)
end)
