-- `allow` with the state, and its repeated checks for open watches.
local gateway = require "spec.app.support.gateway"
local live = require "spec.app.support.live"
local phub = require "phub"
local websocket = require "spec.app.support.websocket"

local call, heard, watch = live.call, live.heard, live.watch

local function post(node, method, user, key)
  local headers = { ["Idempotency-Key"] = key }
  local response = node:request { path = "/project/a/" .. method, body = "", user = user, headers = headers }
  return { response.status, response.status == 200 and response.json or nil }
end

describe("an allow that takes the state", function()
  it("protects methods, readers and views, and answers 503 without a state", function()
    local cluster <close> = live.cluster {}
    local function statuses(name, user)
      local list = {}
      for i, request in ipairs { { path = "" }, { path = "/mine" }, { path = "/post", json = { text = "x" } } } do
        local path = "/project/" .. name .. request.path
        list[i] = cluster[1]:request { path = path, json = request.json, user = user }.status
      end
      return list
    end
    assert.same({ 200, 200, 200 }, statuses("a", "ann"))
    assert.same({ 403, 403, 403 }, statuses("a", "eve"))
    assert.same({ 403, 403, 403 }, statuses("missing", "ann"))
    cluster:cut({ 1 }, { 2, 3 })
    cluster:sleep(20000)
    assert.same({ 503, 503, 503 }, statuses("a", "ann"))
  end)

  it("shows nothing of the commit that removes a member, and resumes after an invitation", function()
    local cluster <close> = live.cluster()
    local node = cluster[1]
    local view, page = watch(node, "room/a"), watch(node, "/room/a/page?last=1")
    assert.same({ "forbidden", "forbidden" }, { heard(cluster, view), heard(cluster, page) })
    for _ = 1, 2 do
      call(node, "room", "set", { ann = true }, "welcome")
      assert.same({ "view,!welcome", "welcome" }, { heard(cluster, view), heard(cluster, page) })
      assert.is_true(call(node, "room", "has", "ann", "present"))
      call(node, "room", "set", {}, "secret")
      assert.same({ "forbidden", "forbidden" }, { heard(cluster, view), heard(cluster, page) })
      assert.is_false(call(node, "room", "has", "ann", "present"))
    end
  end)

  for _, method in ipairs { "leave", "close" } do
    it("gives a repeated " .. method .. " its first outcome, and runs nothing new", function()
      local cluster <close> = live.cluster {}
      local first = post(cluster[1], method, "ann", "k")
      assert.equal(200, first[1])
      for _, node in ipairs(cluster) do
        assert.same(first, post(node, method, "ann", "k"))
        assert.same({ 403 }, post(node, method, "ann", "new"))
        assert.same({ 403 }, post(node, method, "eve", "k"))
        assert.same({ 403 }, post(node, method == "leave" and "close" or "leave", "ann", "k"))
        cluster:sleep(40000)
      end
      assert.equal(method == "leave" and 3 or 1, call(cluster[1], "project", "set", { ann = true }))
      assert.equal(200, post(cluster[1], method, "ann", "new")[1])
      local request = { path = "/project/b/leave", body = "", user = "ann", headers = { ["Idempotency-Key"] = "k" } }
      assert.equal(403, cluster[1]:request(request).status)
    end)
  end

  it("delays only its own user if it is slow or endless, also with a large state", function()
    local cluster <close> = live.cluster()
    local node = cluster[1]
    call(node, "project", "pad", 50000)
    call(node, "project", "set", { ann = true, bob = true, cy = true }, "first")
    live.steer(node, "delays", { bob = 3000, cy = 1e9 })
    local cy, bob, view = watch(node, "/project/a/mine", "cy"), watch(node, "/project/a/mine", "bob"),
      watch(node, "project/a", "bob")
    assert.equal("ann:first", heard(cluster, watch(node, "/project/a/mine")))
    assert.same({ "bob:first", "view", "" }, { heard(cluster, bob, 3500), heard(cluster, view), heard(cluster, cy) })
    live.steer(node, "delays", {})
    assert.equal("cy:first", heard(cluster, cy, 11000))
  end)
end)

describe("the repeated check of allow", function()
  it("stops the views, results, events and presence of a busy actor, until it allows again", function()
    local cluster <close> = live.cluster { delays = { network = 10 } }
    local node = cluster[1]
    live.steer(node, "delays", { ann = 1500 })
    local view, page = watch(node, "ticket/a"), watch(node, "/ticket/a/slow?ms=400")
    node:run(function()
      phub.process.spawn(function()
        for i = 1, math.maxinteger do
          phub.actor "ticket" "a":post("t" .. i)
          phub.process.sleep(200)
        end
      end)
    end)
    call(node, "project", "set", {})
    assert.matches("!t%d+,forbidden$", heard(cluster, view, 33000))
    assert.matches("t%d+,forbidden$", heard(cluster, page))
    assert.is_false(call(node, "ticket", "has", "ann", "present"))
    call(node, "project", "set", { ann = true })
    assert.matches("^view.*!t", heard(cluster, view, 33000))
    assert.matches("^t", heard(cluster, page))
    assert.is_true(call(node, "ticket", "has", "ann", "present"))
  end)

  it("gets the token's claims, although an earlier check has changed a list in them", function()
    local cluster <close> = live.cluster()
    call(cluster[1], "board", "post", "first")
    local view = watch(cluster[1], "board/a", { sub = "ann", roles = { "guest" } })
    assert.equal("view", heard(cluster, view, 31000))
    call(cluster[1], "project", "set", {})
    assert.equal("forbidden", heard(cluster, view, 31000))
  end)

  for _, kind in ipairs { "ticket", "project" } do
    it("sends nothing while the allow of a " .. kind .. " cannot decide", function()
      local cluster <close> = live.cluster()
      local node = cluster[1]
      call(node, kind, "post", "first")
      local view, page = watch(node, kind .. "/a"), watch(node, "/" .. kind .. "/a/mine")
      assert.same({ "view", "ann:first" }, { heard(cluster, view), heard(cluster, page) })
      live.steer(node, "is_down", true)
      local response = node:request { path = "/" .. kind .. "/a", user = "ann" }
      assert.equal(503, response.status)
      assert.not_matches("confidential", response.body)
      cluster:sleep(31000)
      call(node, kind, "post", "second")
      assert.same({ "", "" }, { heard(cluster, view, 20000), heard(cluster, page) })
      live.steer(node, "is_down", false)
      assert.same({ "view,missed", "ann:second" }, { heard(cluster, view, 3500), heard(cluster, page) })
    end)

    it("of a " .. kind .. " is spread over time, and shared by equal claims and actions", function()
      local cluster <close> = live.cluster()
      for device = 1, 20 do
        for _, target in ipairs { "%s/a", "%s/a", "/%s/a/page?last=1", "/%s/a/page?last=2" } do
          watch(cluster[1], target:format(kind), { sub = "ann", device = device, exp = 4000000000 })
        end
      end
      cluster:sleep(2000)
      live.steer(cluster[1], "checks", {})
      cluster:sleep(60000)
      local checks = live.probe(cluster[1]).checks
      assert.equal(80, #checks)
      for i = 5, #checks do assert.is_true(checks[i] - checks[i - 4] > 1000) end
    end)
  end
end)

describe("a real gateway", function()
  local node
  lazy_setup(function()
    local file = require "spec.support.folders".new() .. "/app.lua"
    require "spec.support.folders".write(file, ([[
      dofile(%q)
      local actor = require "phub.actor"
      require "phub.gateway".route("POST /invite", function()
        return { json = actor "project" "a":set({ ann = true }, "first") }
      end)]]):format(live.APP))
    node = gateway.serve(file, { secret = gateway.SECRET }):await_ready()
  end)
  before_each(function() assert.equal(200, (node:post "/invite")) end)
  lazy_teardown(gateway.finish)

  it("watches readers on a socket, by the claims of its latest token", function()
    local mine = "/project/a/mine"
    local ann = websocket.open(node, "ann")
    local function renew(claims)
      assert.is_true(ann:send { token = websocket.token("ann", 600, claims) }:next().ready)
    end
    assert.equal(400, ann:send { watch = "/project/a/page" }:next().status)
    assert.same({ actor = mine, view = "ann:first" }, ann:send { watch = mine }:next())
    assert.matches('method="mine",outcome="ok"} 1\n', node:metrics(), 1, true)
    renew { is_guest = true }
    assert.same({ actor = mine, error = { code = "forbidden", message = "this is not allowed" } }, ann:next())
    ann:send { call = "project/a/post", args = { text = "denied" } }
    assert.equal(403, ann:ask { call = "project/a/mine" }.status)
    renew()
    assert.equal("ann:first", ann:next().view)
    assert.equal("ann:one way", ann:send { call = "project/a/post", args = { text = "one way" } }:next().view)
    assert.is_true(ann:ask { unwatch = mine }.result)

    assert.equal("ann:", ann:send { watch = "/ticket/a/mine" }:next().view)
    renew { is_lost = true }
    node:post("/ticket/a/post", { text = "meanwhile" })
    assert.equal(503, ann:send { watch = "ticket/b" }:next().status)
    renew()
    assert.equal("ann:meanwhile", ann:next().view)
  end)

  it("opens a stream with partial=1 if one target is admitted", function()
    local query = "actor=/project/a/none&actor=/project/a/page%3Flast=1"
    assert.equal(404, (node:get("/_watch?" .. query, gateway.as "ann")))
    assert.equal(404, (node:get("/_watch?partial=1&actor=/project/a/none", gateway.as "ann")))
    local stream = node:watch("partial=1&" .. query, gateway.as "ann")
    local refusal = stream:event()
    assert.same({ "/project/a/none", 404 }, { refusal.actor, refusal.status })
    assert.equal("first", stream:event().view)
  end)
end)

describe("a view that calls another actor", function()
  it("fails in a watch, with its line in the log, and works in a single request", function()
    local cluster <close> = live.cluster { nodes = 1 }
    call(cluster[1], "summary", "open")
    assert.equal("view_failed", cluster[1]:watch { actor = "summary/a", backend = true }:next().error.code)
    assert.matches("live_app.lua:%d+: a watched view cannot call an actor.*watch both actors", cluster:log())
    assert.is_true(cluster[1]:request { path = "/summary/a", backend = true }.json)
    assert.equal(200, cluster[1]:request { path = "/ticket/a/mine", user = "ann" }.status)
  end)
end)
