-- Watched readers: targets, sharing, fairness and bounds.
local folders = require "spec.support.folders"
local json = require "phub.json"
local live = require "spec.app.support.live"

local call, heard, watch = live.call, live.heard, live.watch
local PAGE = "/project/a/page?last=2"

describe("a watched reader", function()
  it("follows rows from any node, and sends no unchanged result", function()
    local cluster <close> = live.cluster { delays = { network = 2, sync = 5 } }
    local owner, other = live.nodes(cluster)
    local watches = { watch(owner, PAGE), watch(other, PAGE) }
    for _, each in ipairs(watches) do assert.same({ actor = PAGE, view = "first" }, each:next()) end
    for _, step in ipairs {
      { "append", "b", "first b" }, { "append", "c", "b c" }, { "post", "outside", "" }, { "append", "d", "c d" },
    } do
      call(owner, "project", step[1], step[2])
      for _, each in ipairs(watches) do assert.equal(step[3], heard(cluster, each)) end
    end
    assert.equal(10, live.probe(owner).runs)
    assert.equal(0, live.probe(other).runs)
  end)

  it("is refused for a wrong target, and beyond 64 targets of a user", function()
    local cluster <close> = live.cluster()
    local function status_of(target, user)
      local _, refusal = cluster[1]:watch { actor = target, user = user or "ann" }
      return refusal and refusal.status or 200
    end
    for target, status in pairs {
      ["/project/a/page"] = 400, ["/project/a/page?last=x"] = 400, ["/project/a/mine?x=1"] = 400,
      ["/project//mine"] = 400, ["/project/%zz/mine"] = 400, ["/project/a/odd?how=" .. ("x"):rep(1006)] = 400,
      ["/project/a/has"] = 404, ["/project/a/leave"] = 404, ["/project/a"] = 404, ["/nothing/a/mine"] = 404,
      ["/"] = 404, ["/project/b/odd?how=" .. ("x"):rep(1005)] = 200, ["/project/a%2Fb/mine?"] = 200,
    } do
      assert.equal(status, status_of(target), target)
    end
    local last
    for i = 1, 64 do last = watch(cluster[1], "/project/a/page?last=" .. i) end
    assert.equal(503, status_of "/project/a/mine")
    assert.same({ 200, 200, 200 }, { status_of(PAGE), status_of "project/a", status_of("/project/a/mine", "bob") })
    last:close()
    assert.equal(200, status_of "/project/a/mine")
  end)

  it("goes on after a refusal or a failure", function()
    local cluster <close> = live.cluster()
    for how, code in pairs { refuses = "refused", raises = "view_failed", no_json = "view_failed" } do
      call(cluster[1], "project", "post", "odd")
      local odd <close> = watch(cluster[1], "/project/a/odd?how=" .. how)
      local err = odd:next().error
      assert.equal(code, err.code)
      assert.not_matches("confidential", err.message)
      assert.same(how == "refuses" and { "closed", { since = 1 } } or {}, { err.reason, err.details })
      call(cluster[1], "project", "post", "fine")
      assert.equal("fine", heard(cluster, odd))
    end
  end)

  it("runs once for all users, unless it asks for its caller, and never for a stranger", function()
    local cluster <close> = live.cluster()
    local node = cluster[1]
    for _, case in ipairs {
      { PAGE, "ann", "first", 1 }, { PAGE, "bob", "first", 1 }, { "/project/a/mine", "eve", "forbidden", 1 },
      { "/project/a/mine", "ann", "ann:first", 2 }, { "/project/a/mine", "bob", "bob:first", 3 },
      { "/project/a/mine", "bob", "bob:first", 3 },
    } do
      assert.equal(case[3], heard(cluster, watch(node, case[1], case[2])))
      assert.equal(case[4], live.probe(node).runs)
    end
    call(node, "project", "append", "b")
    cluster:sleep(500)
    assert.equal(6, live.probe(node).runs)
    assert.equal("backend:b", node:watch { actor = "/project/a/mine", backend = true }:next().view)
  end)

  it("serves no later watch if it has read the clock", function()
    local cluster <close> = live.cluster()
    for _, how in ipairs { "now", "time", "date" } do
      local early = watch(cluster[1], "/project/a/clock?how=" .. how)
      assert.not_equal(heard(cluster, early, 3000), watch(cluster[1], "/project/a/clock?how=" .. how):next().view)
      assert.equal("", heard(cluster, early, 35000))
    end
  end)

  for name, storage in pairs { directories = false, PostgreSQL = "postgresql://simulated/phub" } do
    it("wakes a sleeper only for a new target, with " .. name, function()
      local cluster <close> = live.cluster { nodes = 1, actors = { live.APP, storage = storage or nil } }
      for i = 1, 2 do
        assert.equal("first", heard(cluster, watch(cluster[1], "/project/a/page?last=" .. i), 100000))
        assert.is_nil((live.nodes(cluster)))
        assert.equal(i, live.probe(cluster[1]).runs)
      end
    end)
  end

  for _, method in ipairs { "close", "forget" } do
    it("shows a missing actor's default state after " .. method, function()
      local cluster <close> = live.cluster {}
      local ann, backend = watch(cluster[1], PAGE), cluster[2]:watch { actor = PAGE, backend = true }
      cluster:sleep(500)
      call(cluster[1], "project", method)
      cluster:sleep(2000)
      call(cluster[1], "project", "set", { ann = true }, "again")
      assert.equal("first,forbidden,again", heard(cluster, ann))
      assert.equal("first,,again", heard(cluster, backend))
    end)
  end

  it("shows the result of new code after a deploy, and then rests", function()
    for _, version in ipairs { "", "options.state_version, options.migrate_state = 2, function(s) s.x = 1 end " } do
      local cluster <close> = live.cluster {}
      local owner, other = live.nodes(cluster)
      local file = folders.new() .. "/app.lua"
      local source = folders.read(live.APP):gsub('%.%. ":" %.%.', '.. "=" ..')
      folders.write(file, (source:gsub("local Type =", version .. "%0")))
      cluster:deploy(file, { nodes = { other.number, 6 - owner.number - other.number } })
      local mine = watch(other, "/project/a/mine")
      assert.equal("ann:first", heard(cluster, mine))
      cluster:deploy(file, { nodes = { owner.number } })
      assert.equal("ann=first", heard(cluster, mine, 60000))
      for _, node in ipairs(cluster) do assert.is_true(live.probe(node).runs <= 2) end
    end
  end)
end)

describe("a costly reader", function()
  it("is reported after 10 s without a result, and is tried again", function()
    local cluster <close> = live.cluster()
    local slow = watch(cluster[1], "/project/a/slow?ms=2000")
    local endless = watch(cluster[1], "/project/a/slow?ms=999999", "bob")
    assert.equal("first", heard(cluster, slow, 2500))
    assert.equal("", heard(cluster, endless, 7000))
    assert.equal("view_failed", heard(cluster, endless, 1500))
    assert.matches("slow%(a number%): it has not returned within 5000 ms", json.encode(cluster:log()))
    live.steer(cluster[1], "is_cured", true)
    assert.equal("first", heard(cluster, endless, 6000))
  end)

  for kind, target in pairs {
    waits = "slow?ms=999999", computes = "slow?ms=0&loops=3000000", ["has large results"] = "large?bytes=100000",
  } do
    it("holds up no view, event, removal or other user if it " .. kind, function()
      local cluster <close> = live.cluster {}
      local _, node = live.nodes(cluster)
      local greedy
      for i = 1, 64 do greedy = watch(node, "/project/a/" .. target .. "&tag=" .. i, "bob") end
      local view, page, same = watch(node, "project/a"), watch(node, PAGE), watch(node, "/project/a/slow?ms=0")
      assert.equal("first", heard(cluster, same, 1200))
      view:take()
      page:take()
      for i = 1, 3 do
        call(node, "project", "set", { ann = true, bob = i < 3 }, "t" .. i)
        assert.equal("view,!t" .. i, heard(cluster, view, 200))
        assert.equal("t" .. i, heard(cluster, page, 0))
        assert.equal("t" .. i, heard(cluster, same, 0))
      end
      assert.equal("forbidden", heard(cluster, greedy, 0):sub(-9))
    end)
  end

  it("runs for four users at a time if it is slow, so that their runs end in time", function()
    local cluster <close> = live.cluster()
    local members = {}
    for i = 1, 6 do
      members["user" .. i] = true
      watch(cluster[1], "/project/a/slow?ms=2000&tag=" .. i, "user" .. i)
    end
    call(cluster[1], "project", "set", members)
    for _, runs in ipairs { 4, 6 } do
      cluster:sleep(3000)
      assert.equal(runs, live.probe(cluster[1]).runs)
    end
  end)

  it("holds up no other slow reader, however many users watch it", function()
    local cluster <close> = live.cluster()
    local node, members = cluster[1], { ann = true }
    for i = 1, 40 do
      members["user" .. i] = true
      watch(node, "/project/a/slow?ms=999999&tag=" .. i, "user" .. i)
    end
    call(node, "project", "set", members, "first")
    cluster:sleep(3000)
    local search = watch(node, "/project/a/search")
    assert.equal("first", heard(cluster, search))
    call(node, "project", "post", "second")
    assert.equal("second", heard(cluster, search))
  end)

  it("counts for its actor in a profile", function()
    local cluster <close> = live.cluster()
    local spent = cluster[1]:run(function()
      local cpu_shares, streams = require "phub.app.operator.cpu_shares", require "phub.app.testing.watch"
      local _ <close> = cpu_shares.begin()
      streams.open(-1, { actor = "/project/a/slow?ms=0&loops=2000000", user = "ann" })
      streams.collect(-1, 5000)
      return cpu_shares.totals()
    end)
    assert.is_true(spent["project:a"] > 0)
  end)

  it("takes at most a quarter of the time", function()
    local cluster <close> = live.cluster()
    for i = 1, 64 do watch(cluster[1], "/project/a/slow?ms=0&loops=2000000&tag=" .. i) end -- 20 ms each
    local before = live.probe(cluster[1]).runs
    cluster:sleep(2400)
    assert.near(30, live.probe(cluster[1]).runs - before, 5)
  end)

  it("may have a result beyond a batch, which is not kept", function()
    local cluster <close> = live.cluster {}
    local owner, other = live.nodes(cluster)
    for i = 1, 2 do
      assert.equal(1100005, other:run(function()
        local streams = require "phub.app.testing.watch"
        streams.open(-i, { actor = "/project/a/large?bytes=1100000", user = "ann" })
        return #streams.collect(-i, 5000)[1]:match "first *"
      end))
      cluster:sleep(1500)
      assert.equal(i, live.probe(owner).runs)
    end
  end)
end)
