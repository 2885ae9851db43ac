-- A request has one deadline, whichever function of the program it waits in.
local phub = require "phub"
local testing = require "phub.testing"

local TIMEOUT_MS = 10000

local function setup()
  local probe = { running = 0 }
  local Running = { __close = function() probe.running = probe.running - 1 end }
  local function hang()
    probe.running = probe.running + 1
    local _ <close> = setmetatable({}, Running)
    phub.process.sleep(math.huge)
  end
  local Room = phub.actor("room", {
    public = { open = "" },
    view = hang,
    lists = { all = { query = hang } },
    allow = function(_, name)
      if name == "slow" then hang() end
      if name == "faulty" then return phub.future.async(function() error "a bug in allow" end):await() end
      return true
    end,
  })
  function Room.open() end
  package.loaded.probe = probe
  phub.actor.start()
end

describe("a request", function()
  local cluster
  before_each(function() cluster = testing.cluster { nodes = 1, setup = setup } end)
  after_each(function() cluster:close() end)

  it("ends at its deadline in allow, a view and a list's query", function()
    assert.equal(200, cluster[1]:request { method = "POST", path = "/room/a/open", user = "ann" }.status)
    for _, path in ipairs { "/room/slow", "/room/a", "/_list/room/all" } do
      local began = cluster:now()
      local response = cluster[1]:request { path = path, user = "ann" }
      assert.same({ 503, "timeout" }, { response.status, response.json.error.code }, path)
      assert.near(TIMEOUT_MS, cluster:now() - began, 200)
      assert.equal(0, cluster[1]:run(function() return package.loaded.probe.running end))
    end
  end)

  it("is forbidden if allow fails inside future.async", function()
    assert.equal(403, cluster[1]:request { path = "/room/faulty", user = "ann" }.status)
    assert.matches("allow of room has failed: [^\n]*a bug in allow", cluster:log())
  end)
end)

describe("a 503 with the option dev", function()
  it("keeps the end of its message, by which the client knows a gateway", function()
    local failure = require "phub.app.gateway.base.failure"
    local revealed = failure.reveal(failure.new(503, "timeout", "this attempt did not run", "the cause"))
    assert.equal("the cause; this attempt did not run", revealed.error.message)
  end)
end)
