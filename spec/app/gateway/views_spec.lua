-- Live views.
-- quick: views
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"

local function await_no_streams(node)
  eventually(function()
    local text = node:metrics()
    return text:find "\nphub_gateway_streams 0\n" and text:find "\nphub_gateway_watched_actors 0\n"
  end, gateway.MS)
end

describe("a stream", function()
  local node
  setup(function()
    local keeps_slow_clients = { "--io-timeout", "3600000" }
    node = gateway.serve(gateway.APP, { secret = gateway.SECRET, args = keeps_slow_clients })
  end)
  teardown(gateway.finish)
  after_each(function() await_no_streams(node) end)

  it("follows an actor from before its creation to after its deletion, with a view for each user", function()
    local own <close> = node:watch("actor=wallet/a%0A+b&actor=wallet%2Fa%0A%20b", gateway.as "a\n b")
    local backend <close> = node:watch "actor=wallet/a%0A+b"
    local absent = { actor = "wallet/a\n b" }
    assert.same({ absent, absent }, { own:event(), backend:event() })
    assert.matches("\nphub_gateway_streams 2\n.*\nphub_gateway_watched_actors 1\n", node:metrics())
    node:post("/wallet/a%0A%20b/deposit", { amount = 5 })
    assert.same({ balance = 5, changes = 1, user = "a\n b" }, own:event().view)
    assert.same({ balance = 5, changes = 1 }, backend:event().view)
    node:post "/wallet/a%0A%20b/close"
    assert.same({ absent, absent }, { own:event(), backend:event() })
  end)

  it("begins with the latest state, even if the node has read an older one just before", function()
    local _ <close> = node:watch "actor=probe/fresh"
    for n = 1, 10 do
      node:post("/probe/fresh/set", { to = n })
      local stream <close> = node:watch "actor=probe/fresh"
      assert.equal(n, stream:event().view.n)
    end
  end)

  it("costs one view when it opens, however many others watch", function()
    node:post "/stage/a/open"
    local streams = {}
    for i = 1, 5 do
      streams[i] = node:watch("actor=stage/a", gateway.as "ann")
      assert.equal(i, streams[i]:event().view)
    end
    for _, stream in ipairs(streams) do stream:close() end
  end)

  it("shares a view only between users for whom it is equal, and calls it once if it takes no user", function()
    node:post "/stage/b/open"
    local streams = {}
    for i, sub in ipairs { "ann", "bob", "ann", "cid" } do
      streams[i] = node:watch("actor=stage/b&actor=badge/b", gateway.as(sub))
      streams[i].sub = sub
      for _ = 1, 2 do streams[i]:event() end
    end
    node:post "/stage/b/touch"
    local first = streams[1]:event().view
    for i = 2, #streams do assert.equal(first, streams[i]:event().view) end
    node:post "/badge/b/open"
    for _, stream in ipairs(streams) do
      assert.equal(stream.sub == "ann", stream:event().view.is_ann)
      stream:close()
    end
  end)

  it("carries up to 100 actors", function()
    local query, missing = {}, {}
    for i = 1, 100 do query[i], missing["wallet/w" .. i] = "actor=wallet/w" .. i, true end
    local stream <close> = node:watch(table.concat(query, "&"))
    for _ = 1, 100 do missing[stream:event().actor] = nil end
    assert.same({}, missing)
    for _, wrong in ipairs { table.concat(query, "&") .. "&actor=wallet/x", "", "actor=wallet", "actor=wallet/" } do
      assert.equal(400, (node:get("/_watch?" .. wrong)))
    end
    assert.equal(404, (node:get "/_watch?actor=vault/a"))
  end)

  it("reports a view that fails, and goes on", function()
    node:post("/probe/broken/set", { to = -1 })
    local stream <close> = node:watch "actor=probe/broken"
    assert.equal("view_failed", stream:event().error.code)
    node:post("/probe/broken/set", { to = 1 })
    assert.same({ n = 1 }, stream:event().view)
  end)

  it("skips states for a slow client, who delays nobody", function()
    local slow <close> = node:watch "actor=probe/large"
    local fast <close> = node:watch "actor=probe/large"
    assert.is_nil(slow:event().view or fast:event().view)
    for n = 1001, 1010 do
      node:post("/probe/large/set", { to = n })
      assert.equal(n, fast:event().view.n)
    end
    assert.same({ 1001, 1010 }, { slow:event().view.n, slow:event().view.n })
  end)

  it("ends when its token expires", function()
    local expires = os.time() + 3
    local stream <close> = node:watch("actor=wallet/ann", gateway.as("ann", nil, 3))
    assert.is_table(stream:event())
    assert.is_nil(stream:event())
    eventually(function() return os.time() >= expires end, 100)
  end)
end)

describe("live views", function()
  after_each(gateway.finish)

  it("end for a client that does not read", function()
    local node = gateway.run { gateway = "io_timeout = 1000" }
    node:post("/probe/large/set", { to = 1000 })
    node:watch "actor=probe/large"
    await_no_streams(node)
  end)

  it("work on an observer, as calls do", function()
    local member = gateway.serve(gateway.APP)
    local observer = gateway.run { hub = "runs_children = false", args = { "--join", member.name } }:await_ready()
    local stream = observer:watch "actor=wallet/a"
    assert.same({ actor = "wallet/a" }, stream:event())
    assert.equal(200, (observer:post("/wallet/a/deposit", { amount = 5 }, { ["Idempotency-Key"] = 1 })))
    assert.equal(5, stream:event().view.balance)
  end)

  it("neither keep an actor awake nor wake it", function()
    local file = folders.new() .. "/app.lua"
    folders.write(file, [[
      local phub = require "phub"
      local Box = phub.actor("box", { sleep_after = 1000, public = { put = "to: integer" },
        view = function(self) return { to = self.to, is_awake = phub.get_pid("actors", "box:a") ~= nil } end })
      function Box:put(to) self.to = to end]])
    local node = gateway.serve(file)
    local stream = node:watch "actor=box/a"
    for to = 1, 2 do
      node:post("/box/a/put", { to = to })
      repeat until (stream:event().view or {}).to == to
      eventually(function() return select(2, node:get "/box/a").is_awake == false end)
      assert.same({ to = to, is_awake = false }, node:watch "actor=box/a":event().view)
    end
  end)

  it("migrate an older state, and end for a newer one", function()
    local file = folders.new() .. "/app.lua"
    local function write(version)
      folders.write(file, ([[
        local Box = require "phub.actor"("box", { state_version = %d, public = { put = "" },
          migrate_state = function(state) return { n = state.n * 10 } end, view = function(self) return self.n end })
        function Box:put() self.n = 1 end]]):format(version))
    end
    write(2)
    local node = gateway.serve(file)
    node:post "/box/a/put"
    for _, case in ipairs { { version = 1 }, { version = 3, event = { actor = "box/a", view = 10 } } } do
      node.process:kill()
      write(case.version)
      assert.same(case.event, (node:start():watch "actor=box/a":event()))
    end
  end)
end)
