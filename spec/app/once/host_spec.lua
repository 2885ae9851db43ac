-- The boundary between phub.app.once and a program's module.
local core = require "phub.core"
local hosts = require "phub.app.once.base.host"
local once = require "spec.support.once"
local phub = require "phub"
local runs = require "phub.app.once.base.run"

describe("the module of an exactly_once server", function()
  it("is asked only for the names that the manual lists", function()
    local c <close> = once.cluster(function(code)
      once.node.asked = {}
      setmetatable(once, { __index = function(_, name) once.node.asked[name] = true end })
      function code.work(state)
        phub.gen_server.step("change", function() state.n = 1 end)
        phub.process.sleep(1)
        once.cast("b", "add", 1)
        phub.gen_server.timer("fail", 100)
        return once.call("b", "add", 1)
      end
      function code.fail() error "broken" end
      function code.finish() return phub.gen_server.stopping("normal", true) end
    end, { nodes = 1 })
    assert.equal(2, c[1]:run(once.call, "a", "work"))
    c:sleep(3000)
    assert.truthy(c:why "a".suspended)
    assert(c:abandon "a")
    assert.is_true(select(2, c:call("a", "fail")).rolled_back)
    assert.is_true(c:call("a", "finish"))
    local asked = c[1]:run(function() return once.node.asked end)
    assert.is_true(asked.prepare_handover_state)
    for _, name in ipairs { "prepare_handover_state", "alter_handover_state", "state_version", "migrate_state",
      "callback_timeout" } do
      asked[name] = nil
    end
    assert.same({}, asked)
  end)

  it("keeps its state although it has a helper with the name of each field of a host", function()
    local c <close> = once.cluster(function()
      for name in pairs(hosts.of {}) do once[name] = function() return true end end
    end, { nodes = 1 })
    for n = 1, 3 do assert.equal(n, c[1]:run(once.call, "a", "add", 1)) end
  end)

  it("cannot have a host with a misspelt field", function()
    assert.error_matches(function() hosts.set({}, { is_emtpy = print }) end, "a host has no field is_emtpy")
  end)
end)

describe("a run", function()
  it("is marked by any feature, and not by its reply", function()
    local plain, holding = runs.new { from = core.new_ref() }, runs.new {}
    plain:reply(plain.message.from, {})
    plain:enter "returned"
    holding:add("held", print)
    assert.same({ false, true }, { plain.is_marked, holding.is_marked })
  end)
end)
