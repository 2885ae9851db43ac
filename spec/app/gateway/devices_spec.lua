-- extra: runs a whole example
-- examples/devices: its own spec, and its sockets, metrics and backup on real nodes.
local dkjson = require "dkjson"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"
local websocket = require "spec.app.support.websocket"

assert(loadfile("examples/devices/devices_spec.lua", "t", _ENV))() -- `make test` does not search that folder

local function serve(folder)
  return gateway.serve("examples/devices/devices.lua", {
    secret = gateway.SECRET, storage = folder .. "/actors",
    within = { "env", "DEVICES_NODES=1", "DEVICES_STORAGE=" .. folder .. "/devices" },
    args = { "--timeout", "60000", "--client-timeout", "600000" },
  }):await_ready()
end

local function install(node, name)
  local status, token = node:request("PUT", "/accounts/ann/chargers/" .. name)
  assert.equal(200, status)
  return token
end

local function connect(node, name, token)
  return websocket.connect(node, { Authorization = "Bearer " .. token }, "/chargers/" .. name)
end

--- Skips earlier statuses, since a push may overtake an answer.
local function await_status(client, wh, is_on)
  repeat
    local text = client:receive()
    assert.is_string(text)
    local status = dkjson.decode(text)
  until status.wh == wh and status.is_on == is_on
end

local function await_account(node, expected)
  eventually(function() return pcall(assert.same, expected, (select(2, node:get "/account/ann"))) end, gateway.MS)
end

local function await_metric(node, line)
  eventually(function() return node:metrics():find("\n" .. line .. "\n", 1, true) end, gateway.MS)
end

local function run(node, ...)
  local command = gateway.phub({ ... }, { env = { PHUB_NODE = node.name } })
  assert.same({ code = 0 }, command:wait(gateway.MS), command.errors)
end

describe("examples/devices", function()
  after_each(gateway.finish)

  it("does not guess the size of its cluster", function()
    local command = gateway.phub(
      { "serve", "examples/devices/devices.lua", "--http", "127.0.0.1:0", "--storage", folders.new() },
      { env = { DEVICES_NODES = false, DEVICES_STORAGE = folders.new(), PHUB_GATEWAY_SECRET = gateway.SECRET } })
    command:expect_error("set DEVICES_NODES", gateway.MS)
    assert.same({ code = 1 }, command:wait(gateway.MS))
  end)

  it("admits only a charger with its own token, and only readings", function()
    local node = serve(folders.new())
    local token = install(node, "garage")
    assert.equal(401, (node:request("PUT", "/accounts/ann/chargers/other", nil, gateway.as "ann")))
    assert.equal(409, (node:request("PUT", "/accounts/bob/chargers/garage")))
    assert.equal(403, (node:post("/account/ann/top_up", { wh = 1 }, { Authorization = "Bearer " .. token })))
    assert.equal(401, (select(2, connect(node, "garage", "wrong"))))
    assert.equal(403, (select(2, connect(node, "other", token))))
    for _, text in ipairs { "{", "7", "{}", '{"wh":-1}', '{"wh":1.5}', '{"wh":"1"}' } do
      local client = assert(websocket.connect(node, nil, "/chargers/garage?token=" .. token)):send(text)
      local answer
      repeat answer = client:receive() until type(answer) == "number"
      assert.equal(4400, answer, text)
    end
  end)

  it("bills readings, switches the charger, and continues from a backup of both hubs", function()
    local node = serve(folders.new())
    local token = install(node, "garage")
    local client = assert(connect(node, "garage", token))
    await_status(client, 0, false)
    node:post("/account/ann/top_up", { wh = 1000 })
    await_status(client, 0, true)
    await_status(client:send('{"wh":400}', '{"wh":400}', '{"wh":1200}'), 1200, false)
    await_metric(node, "devices_billed_wh_total 1200")
    await_metric(node, "devices_connected 1")
    node.process:expect_error('credit is spent.*"credit_wh":%-200', gateway.MS)
    client:close()
    await_metric(node, "devices_connected 0")

    local folder = folders.new()
    local file = folder .. "/monday.phub"
    run(node, "backup", file)
    run(node, "restore", file, "--storage", ("actors=%s/actors"):format(folder),
      "--storage", ("devices=%s/devices"):format(folder))
    local restored = serve(folder)
    client = assert(connect(restored, "garage", token))
    await_status(client, 1200, false)
    await_status(client:send('{"wh":1200}', '{"wh":1300}'), 1300, false)
    await_account(restored, { credit_wh = -300, used_wh = 1300 })
  end)
end)
