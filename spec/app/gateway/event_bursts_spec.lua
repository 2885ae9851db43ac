-- Bursts of commits with events, and the memory of their states, on slow simulated nodes.
local phub = require "phub"
local size = require "spec.support.size"
local testing = require "phub.testing"

local actor = phub.actor

local function app()
  local League = actor("league", {
    state = { game = 0 },
    -- Bob is a member only after the odd games.
    allow = function(user, _, _, self) return user.sub ~= "bob" or self.game % 2 == 1 end,
    view = function(self) return self.game end,
  })
  function League:open(bytes) self.rules = ("x"):rep(bytes) end
  function League:score(game, bytes)
    self.game = game
    actor.emit("score", { game = game, text = ("x"):rep(bytes) })
  end
  local Import = actor("import", {})
  function Import.run(_, first, last, bytes)
    for game = first, last do League("north", { cast = true }):score(game, bytes) end
  end
  actor.start { cluster_size = 3 }
end

local function games_of(watch)
  local games = {}
  for _, message in ipairs(watch:take()) do
    if message.event or message.missed then table.insert(games, message.missed and "missed" or message.data.game) end
  end
  return games
end

local function range(last, step)
  local list = {}
  for n = 1, last, step do table.insert(list, n) end
  return list
end

local function kept_bytes(node)
  return node:run(function() return require "phub.app.gateway.live.kept_states".bytes() end)
end

local function check_burst(case, delays)
  local cluster <close> = testing.cluster { nodes = 3, setup = app, delays = delays }
  cluster[1]:run(function() _G.assert(actor "league" "north":open(case.state)) end)
  local watches = {}
  for i, node in ipairs(cluster) do watches[i] = assert(node:watch { actor = "league/north", user = "ann" }) end
  local bob = assert(cluster[2]:watch { actor = "league/north", user = "bob" })
  cluster:sleep(3000)
  cluster[1]:run(function() _G.assert(actor "import" "today":run(1, case.games, case.event)) end)
  cluster:sleep(10000)
  for _, watch in ipairs(watches) do assert.same(range(case.games, 1), games_of(watch)) end
  for _, game in ipairs(games_of(bob)) do assert.is_true(game == "missed" or game % 2 == 1) end
  for _, node in ipairs(cluster) do assert.equal(0, kept_bytes(node)) end
end

describe("a client that keeps up", function()
  for title, case in pairs {
    ["a state of 4 KB"] = { games = 401, state = 4000, event = 0 },
    ["a state of 100 KB"] = { games = 201, state = 100000, event = 0 },
    ["events of 20 KB"] = { games = 121, state = 0, event = 20000 },
  } do
    it("misses no event of a burst with " .. title, function() check_burst(case, { network = 1, sync = 2 }) end)
  end

  it("misses no event of random bursts", function()
    testing.seeds(size(1, 30), function()
      local games = math.random(50, 500)
      local case = { games = games, state = math.random(20000000 // games), event = math.random(2000) }
      check_burst(case, { network = math.random(0, 30), sync = math.random(0, 20) })
    end, (require "spec.support.seed"))
  end)
end)

describe("the states that wait with events", function()
  local Commit = require "phub.app.gateway.live.commit"
  local kept_states = require "phub.app.gateway.live.kept_states"

  it("are bounded for the node, at the cost of the oldest ones of the actor that has the most", function()
    local busy, quiet, commits = kept_states.new_shelf(), kept_states.new_shelf(), {}
    local state = ("x"):rep(1 << 20)
    for i = 1, 300 do
      commits[i] = Commit.new(i <= 20 and quiet or busy, state)
      assert.is_true(kept_states.bytes() <= 128 << 20)
    end
    for i = 1, 20 do assert.is_not_nil(commits[i].packed) end
    assert.is_nil(commits[21].packed)
    assert.is_nil(commits[21]:is_visible {})
    for i = 251, 300 do assert.is_not_nil(commits[i].packed) end
    for _, commit in ipairs(commits) do commit:release() end
    assert.equal(0, kept_states.bytes())
  end)
end)
