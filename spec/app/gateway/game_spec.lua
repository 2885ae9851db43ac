-- The rules of examples/game, on simulated nodes. game_clients_spec.lua tests its page and its terminal client.
local actor = require "phub.actor"
local testing = require "phub.testing"

local GAME = "examples/game/game.lua"

-- Returns the result or the reason of a refusal, at the first node.
local function caller_of(cluster)
  return function(user, path, args)
    local response = cluster[1]:request { method = "POST", path = "/" .. path, user = { sub = user }, json = args }
    if response.status == 200 then return response.json end
    return response.json.error.reason or response.status
  end
end

local function view(cluster, user, path)
  return cluster[1]:request { path = "/" .. path, user = { sub = user } }.json
end

describe("the game", function()
  local cluster, call, number
  before_each(function()
    cluster, number = testing.cluster { nodes = 1, actors = GAME, rehearse = true }, 0
    call = caller_of(cluster)
  end)
  after_each(function() cluster:close() end)

  local function pair(first, second)
    assert.same({ true, true }, { call(first, "lobby/main/play"), call(second, "lobby/main/play") })
    number = number + 1
    return "match/" .. number
  end

  local function play(first, second, columns)
    local match = pair(first, second)
    for at, column in columns:gmatch "()(%d)" do
      assert.is_true(call(at % 2 == 1 and first or second, match .. "/drop", { column = tonumber(column) }))
    end
    return view(cluster, first, match).result
  end

  it("finds lines in all directions and a draw, and ranks the winners", function()
    assert.equal(1, play("ann", "bob", "1212121").winner)
    assert.equal(2, play("ann", "bob", "71122443").winner)
    assert.equal(1, play("ann", "cy", "12233434464").winner)
    assert.equal(1, play("cy", "bob", "76655454424").winner)
    assert.same({ reason = "draw" }, play("ann", "dan", "121212212121343434434343565656656565777777"))
    cluster:sleep(1000)
    assert.same({ { user = "ann", wins = 2 }, { user = "bob", wins = 1 }, { user = "cy", wins = 1 } },
      view(cluster, "dan", "ranking/main").leaders)
    for user, rank in pairs { ann = 1, bob = 2, cy = 2, dan = 4 } do
      assert.equal(rank, call(user, "ranking/main/mine").rank)
    end
  end)

  it("refuses wrong moves and a second match, and keeps a match and its chat from strangers", function()
    local match = pair("ann", "bob")
    local function drop(user, column) return call(user, match .. "/drop", { column = column }) end
    for _ = 1, 3 do assert.same({ true, true }, { drop("ann", 1), drop("bob", 1) }) end
    assert.same({ "no_room", "no_room", "not_your_turn", "not_your_turn", "playing", "no_actor", "not_a_player" }, {
      drop("ann", 1), drop("ann", 8), drop("bob", 2), drop("eve", 2), call("ann", "lobby/main/play"),
      call("ann", "match/9/resign"), call("eve", match .. "/say", { text = "hi" }),
    })
    local bob, eve = cluster[1]:watch { actor = match, user = "bob" }, cluster[1]:watch { actor = match, user = "eve" }
    cluster:sleep(1000)
    bob:take()
    call("ann", match .. "/typing")
    assert.equal("typing", bob:next().event)
    call("ann", match .. "/say", { text = "hi" })
    assert.same({ { seat = 1, text = "hi" } }, bob:next().view.chat)
    assert.same({ { actor = match } }, eve:take())
  end)

  it("forgets a player who has left the lobby", function()
    call("ann", "lobby/main/play")
    local watch = cluster[1]:watch { actor = "lobby/main", user = "ann" }
    cluster:sleep(1000)
    assert.is_true(watch:next().view.is_waiting)
    watch:close()
    cluster:sleep(10000)
    assert.same({ "bob", "cy" }, view(cluster, "bob", pair("bob", "cy")).players)
  end)

  it("ends a match whose player does not move, and one to which nobody comes", function()
    local slow, empty = pair("ann", "bob"), pair("cy", "dan")
    for _, user in ipairs { "ann", "bob" } do cluster[1]:watch { actor = slow, user = user } end
    cluster:sleep(125000)
    assert.same({ reason = "time", winner = 2 }, view(cluster, "ann", slow).result)
    assert.same({ reason = "left" }, view(cluster, "cy", empty).result)
  end)
end)

describe("the game on three nodes", function()
  it("counts each move and the win once, although a node crashes after every move and clients repeat it", function()
    testing.seeds(2, function()
      local cluster <close> = testing.cluster { actors = GAME, rehearse = true }
      local players = { "ann", "bob" }
      for _, user in ipairs(players) do assert.is_true(caller_of(cluster)(user, "lobby/main/play")) end
      for _, user in ipairs(players) do cluster[1]:watch { actor = "match/1", user = user } end
      for move = 1, 7 do
        local seat, victim = 2 - move % 2, cluster[2 + move % 2]
        local request = { path = "/match/1/drop", user = players[seat], json = { column = seat },
          headers = { ["Idempotency-Key"] = "move " .. move } }
        assert.equal(200, victim:request(request).status)
        victim:kill()
        cluster:sleep(1000)
        victim:start()
        cluster:settle()
        assert.equal(200, cluster[1]:request(request).status)
      end
      local match = view(cluster, "ann", "match/1")
      assert.same({ 7, "line", 1 }, { match.moves, match.result.reason, match.result.winner })
      assert.same({ games = 1, leaders = { { user = "ann", wins = 1 } } }, view(cluster, "bob", "ranking/main"))
    end)
  end)

  it("forgives a player whose gateway has crashed, but not one who stays away", function()
    local cluster <close> = testing.cluster { actors = GAME, rehearse = true }
    local call = caller_of(cluster)
    for _, user in ipairs { "ann", "bob" } do call(user, "lobby/main/play") end
    cluster[1]:watch { actor = "match/1", user = "ann" }
    cluster[2]:watch { actor = "match/1", user = "bob" }
    cluster:sleep(2000)
    cluster[2]:kill()
    local bob = cluster[3]:watch { actor = "match/1", user = "bob" }
    cluster:sleep(60000)
    assert.is_nil(view(cluster, "ann", "match/1").result)
    bob:close()
    cluster:sleep(30000)
    assert.same({ reason = "left", winner = 1 }, view(cluster, "ann", "match/1").result)
    assert.equal(1, cluster[3]:run(function() return actor "ranking"("main", { caller = "ann" }):mine().wins end))
  end)
end)
