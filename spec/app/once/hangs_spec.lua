-- Callbacks that do not return: what operators see of them, and how they end them.
local once = require "spec.support.once"
local phub = require "phub"
local gen_server, process = phub.gen_server, phub.process

local function keyed(c, ...) return c[1]:run(phub.call, "h", "a", { ... }, { key = "k", timeout = 3000 }) end

local function oldest(node)
  return node:run(function() return require "phub.inspect.metrics".read().oldest_callback_seconds end)
end

describe("a callback that hangs", function()
  for name, hang in pairs {
    ["on a future"] = function() phub.future.new():await(math.huge) end,
    ["in a step"] = function() gen_server.step("import", function() process.sleep(math.huge) end) end,
    ["in a loop of steps"] = function()
      while true do gen_server.step("poll", function() process.sleep(300) end) end
    end,
    ["in a loop of calls"] = function()
      while once.call("b", "get") do process.sleep(300) end
    end,
  } do
    it(name .. " is shown with its age, and can be abandoned", function()
      local c <close> = once.placed(function(code)
        function code.import(state)
          state.n = 1
          hang()
        end
      end)
      assert.equal(0, oldest(c[2]))
      keyed(c, "import", 7)
      c:sleep(9500)
      assert.matches('has been running handle_call with %["import",7] for 12%.%d s', select(2, c:why "a"))
      assert.same({ 12, 0 }, { oldest(c[2]) // 1, oldest(c[3]) })
      assert.equal('handle_call with ["import",7]', assert(c:abandon "a").suspended.journal[1])
      assert.same({ "abandoned", 0, 0 }, { select(2, keyed(c, "import", 7)).code, c:state "a".n, oldest(c[2]) })
    end)
  end

  it("is a problem of its hub after five minutes", function()
    local c <close> = once.placed(function(code)
      function code.hang() process.sleep(math.huge) end
    end)
    local function problem() return c[2]:run(function() return require "phub.inspect.problems".here({})[1] end) end
    c:cast("a", "hang")
    c:sleep(299000)
    assert.is_nil(problem())
    c:sleep(2000)
    assert.same({ "hanging", "a" }, { problem().kind, problem().child })
  end)

  it("is not ended by the hub's callback_timeout", function()
    local c <close> = once.placed(nil, nil, { hub = function(config) config.callback_timeout = 100 end })
    assert.equal(1, c:call("a", "add", 1, 1000))
    assert.equal(0, c:logged "callback_timeout")
  end)

  it("cannot have a callback_timeout in its module, and neither can actors", function()
    local c <close> = once.cluster(function() once.callback_timeout = 100 end, { nodes = 1 })
    local _, err = c[1]:run(once.call, "a", "get")
    assert.equal("start_failed", err.code)
    assert.matches("Remove callback_timeout from its module", err.reason)
    assert.is_true(c[1]:run(function()
      for _, pid in ipairs(require "phub.core".processes()) do
        assert(require "phub.core".process_view(pid).module ~= once, "the refused server lives")
      end
      once.callback_timeout = math.huge
      return once.call("a", "note", 1)
    end))
    assert.matches("option callback_timeout: actors have no time limit", c[1]:run(function()
      return (select(2, pcall(require "phub.actor".start, { callback_timeout = 100 })))
    end))
  end)

  it("in a timer does not run again once it is abandoned", function()
    local c <close> = once.placed(function(code)
      function code.arm() gen_server.timer("hang", 10) end
      function code.hang() process.sleep(math.huge) end
    end)
    c:call("a", "arm")
    c:sleep(100)
    assert(c:abandon "a")
    c[2]:kill()
    c:sleep(20000)
    assert.equal(1, c:call("a", "add", 1))
  end)

  it("in a call is not abandoned, and the error names the target", function()
    local c <close> = once.placed(function(code)
      function code.ask(state) state.n = select(2, once.call("b", "hang")).code end
      function code.hang() process.sleep(math.huge) end
    end)
    c:cast("a", "ask")
    c:sleep(100)
    assert.matches("waits for the reply of child b of hub h", select(2, c:abandon "a").message)
    assert(c:abandon "b")
    assert.equal("abandoned", c:state "a".n)
  end)

  it("is not confused with a callback that returns within a second", function()
    local c <close> = once.placed()
    for _ = 1, 5 do c:cast("a", "add", 1, 900) end
    c:sleep(100)
    assert.equal("not_found", select(2, c:abandon "a").code)
    assert.equal(5, c:state "a".n)
  end)
end)
