-- Events over /_watch, on real nodes.
local eventually = require "spec.support.eventually"
local gateway = require "spec.app.support.gateway"
local servers = require "spec.support.servers"

local APP = "spec/app/support/rooms.lua"

local function watching(node, user, query)
  node:post("/room/a/add", { user = user })
  local stream = node:watch("actor=room/a" .. (query or "&events=1"), gateway.as(user))
  assert.is_number(stream:event().view)
  return stream
end

local function next_but_views(stream)
  local message = stream:event()
  return message.view and next_but_views(stream) or message
end

local function heap(node) return (select(2, node:post "/room/other/heap")) end

describe("a stream", function()
  local postgres
  after_each(function()
    if postgres then postgres:stop() end
    postgres = nil
    gateway.finish()
  end)

  it("carries events only with events=1, also with PostgreSQL", function()
    postgres = servers.postgres()
    local node = gateway.serve(APP, { secret = gateway.SECRET, storage = postgres.url }):await_ready()
    local plain, with_events = watching(node, "ann", ""), watching(node, "bob")
    node:post("/room/a/say", { text = "two\n\nlines" })
    assert.same({ actor = "room/a", event = "said", data = "two\n\nlines" }, with_events:event())
    node:post("/room/a/add", { user = "cid" })
    assert.same({ 2, 3 }, { plain:event().view, plain:event().view })
  end)

  it("gets the events for its token's user, although `allow` has changed the claims", function()
    local node = gateway.run { app = "spec/app/support/socket_app.lua", secret = gateway.SECRET }
    node:post("/gate/a/whisper", { to = "nobody" })
    local stream = node:watch("actor=gate/a&events=1", gateway.as "ann")
    assert.is_true(stream:event().view)
    for _, to in ipairs { "spoiled", "ann" } do node:post("/gate/a/whisper", { to = to }) end
    assert.equal("ann", stream:event().data)
  end)

  it("counts its unsent events against its user's budget, and releases them", function()
    local node = gateway.run { app = APP, secret = gateway.SECRET,
      gateway = "io_timeout = 600000, budgets = { unsent_bytes = 100000 }" }
    local slow = watching(node, "ann")
    local function status() return (node:get("/room/a", gateway.as "ann")) end
    eventually(function()
      node:post("/room/a/flood", { count = 5, bytes = 60000 })
      return status() == 503
    end, gateway.MS)
    slow:close()
    eventually(function() return status() == 200 end, gateway.MS)
  end)

  it("costs bounded memory while its client reads nothing, slows nobody, and then reports the gap", function()
    local node = gateway.run { app = APP, secret = gateway.SECRET, gateway = "io_timeout = 600000" }
    local slow, fast = watching(node, "ann"), watching(node, "bob")
    local before = heap(node)
    for _ = 1, 80 do -- 24 MB, far more than the kernel's buffers
      node:post("/room/a/flood", { count = 5, bytes = 60000 })
      for _ = 1, 5 do assert.equal(60000, #fast:event().data) end
    end
    assert.is_true(heap(node) - before < 6 << 20)
    local count = 0
    for line in slow.line, slow do
      if line:find '"missed":true' then break end
      if #line > 60000 then count = count + 1 end
    end
    assert.is_true(count < 400)
    eventually(function()
      node:post("/room/a/say", { text = "again" })
      return next_but_views(slow).data == "again"
    end, gateway.MS)
  end)
end)
