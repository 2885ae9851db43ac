-- An `allow` that waits delays only its own request, and only until that request's deadline.
local eventually = require "spec.support.eventually"
local gateway = require "spec.app.support.gateway"
local websocket = require "spec.app.support.websocket"

local function await_waiting(node, count)
  eventually(function() return select(2, node:post "/door/a/waiting") == count end, gateway.MS)
end

local function start(timeout)
  local node = websocket.node("timeout = " .. timeout)
  for _, name in ipairs { "a", "slow", "slow_staff" } do node:post("/door/" .. name .. "/knock") end
  return node
end

describe("a slow allow", function()
  after_each(gateway.finish)

  it("is killed at the deadline of each kind of request", function()
    local node, ann = start(1000), gateway.as "ann"
    local connections = { node:connect():send("POST", "/door/slow/knock", nil, ann) }
    for _, path in ipairs { "/door/slow", "/door/slow/peek", "/_watch?actor=door/a&actor=door/slow" } do
      table.insert(connections, node:connect():send("GET", path, nil, ann))
    end
    local client = websocket.open(node, "ann")
    client:send({ id = 1, call = "door/slow1/knock" }, { id = 2, view = "door/slow2" }, { watch = "door/slow3" })
    for _, connection in ipairs(connections) do
      local status, body = connection:response()
      assert.same({ 503, "timeout" }, { status, body.error.code })
    end
    for _ = 1, 3 do assert.equal(503, client:next().status) end
    await_waiting(node, 0)
    node:post("/door/a/release", { is_on = true })
    assert.is_nil(client:ask { call = "door/slow1/knock" }.error)
  end)

  it("does not hold up a socket, and ends with its watch or socket", function()
    local node = start(60000)
    local client = websocket.open(node, "ann")
    client:send({ watch = "door/slow" }, { watch = "door/slow1" }, { watch = "door/slow" }, { watch = "door/a" })
    assert.same({ actor = "door/a", view = "anybody" }, client:next())
    await_waiting(node, 2)
    assert.is_true(client:ask { unwatch = "door/slow1" }.result)
    await_waiting(node, 1)
    node:post("/door/a/release", { is_on = true })
    assert.same({ actor = "door/slow", view = "anybody" }, client:next())
    node:post("/door/a/release", { is_on = false })
    client:send { watch = "door/slow2" }
    await_waiting(node, 1)
    client:close()
    await_waiting(node, 0)
  end)

  it("judges a watch by the latest token, and loses no event meanwhile", function()
    local node = start(60000)
    local client = websocket.open(node, "ann", 3600, { role = "staff" })
    node:post("/door/a/release", { is_on = true })
    for _, path in ipairs { "door/slow", "door/slow_staff" } do
      assert.equal("staff", client:send { watch = path }:next().view)
    end
    node:post("/door/a/release", { is_on = false })
    client:send({ watch = "door/slow_staff2" }, { token = websocket.token("ann", 3600, { role = "guest" }) })
    assert.is_true(client:next().ready)
    node:post "/door/slow/knock"
    node:post "/door/slow_staff/knock"
    node:post("/door/a/release", { is_on = true })
    local seen = { ["door/slow"] = {}, ["door/slow_staff"] = {}, ["door/slow_staff2"] = {} }
    for _ = 1, 4 do
      local message = client:next()
      table.insert(seen[message.actor], message.status or message.view or message.event)
    end
    assert.same({ "guest", "knocked" }, seen["door/slow"])
    assert.same({ { 403 }, { 403 } }, { seen["door/slow_staff"], seen["door/slow_staff2"] })
  end)

  it("does not hold up the other watches of a partial stream", function()
    local node = start(60000)
    local stream = node:watch("partial=1&actor=door/slow&actor=door/slow_staff&actor=door/a", gateway.as "ann")
    assert.same({ actor = "door/a", view = "anybody" }, stream:event())
    node:post("/door/a/release", { is_on = true })
    local seen = {}
    for _ = 1, 2 do
      local event = stream:event()
      seen[event.actor] = event.status or event.view
    end
    assert.same({ ["door/slow"] = "anybody", ["door/slow_staff"] = 403 }, seen)
  end)
end)
