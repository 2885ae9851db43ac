-- extra: needs Node
-- timeout: 600
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"

local SECRETS = { old = gateway.SECRET, new = "the-secret-that-replaces-the-first-one", empty = "" }
local COOKIES = { old = "the old cookie", new = "the new cookie", empty = "" }
local APP = [[
  dofile "spec/app/support/served.lua"
  local gateway = require "phub.gateway"
  gateway.route("GET /login", function() return { body = gateway.token { sub = "ann", exp = os.time() + 600 } } end)
]]

local function file_with(text)
  local path = folders.new() .. "/file"
  folders.write(path, text)
  return path
end

local function status_with(node, token)
  return (node:post("/probe/a/who", nil, { Authorization = "Bearer " .. token }))
end

describe("the gateway's secret and the cookie", function()
  after_each(gateway.finish)

  it("rotate under load without a failed call, by the manual's steps", function()
    local nodes = gateway.cluster(file_with(APP), nil, nil, { "env", "PHUB_COOKIE=" .. COOKIES.old })
    local load = gateway.javascript("spec/app/gateway/rotation_load.mjs", SECRETS.old,
      nodes[1].url, nodes[2].url, nodes[3].url)
    local _, old_token = nodes[1]:get "/login"
    local outside = "old" -- what backends and the command use
    local function await_progress()
      load:write(SECRETS[outside] .. "\n")
      load:expect("^progress$", gateway.MS)
    end
    local function status_code(node, cookie, further)
      local env = { PHUB_COOKIE = cookie, PHUB_COOKIE_2 = further }
      return gateway.phub({ "status", "--at", node.name }, { env = env }):wait(gateway.MS).code
    end

    for used, accepted in folders.read "doc/operations/security.md":gmatch "\n| %d | (%a+) | (%a+) |" do
      assert.equal(200, status_with(nodes[1], old_token))
      for _, node in ipairs(nodes) do
        await_progress()
        node.process:signal "term"
        assert.same({ code = 143 }, node.process:wait(gateway.MS))
        node.secret = nil
        node.within = {
          "env", "PHUB_GATEWAY_SECRET_FILE=" .. file_with(SECRETS[used] .. "\n"),
          "PHUB_GATEWAY_SECRET_2=" .. SECRETS[accepted], "PHUB_COOKIE=" .. COOKIES[used],
          "PHUB_COOKIE_2_FILE=" .. file_with(COOKIES[accepted] .. "\n"),
        }
        node:start():await_ready()
        eventually(function() return status_code(node, COOKIES[outside]) == 0 end, gateway.MS)
        assert.is_nil(node.process.errors:find "cookies differ")
      end
      outside = "new"
    end
    await_progress()
    load:close_stdin()
    assert.same({ code = 0 }, load:wait(gateway.MS), load.errors)
    assert.same({ 401, 401 }, { status_with(nodes[1], old_token), status_with(nodes[1], SECRETS.old) })
    assert.equal(3, status_code(nodes[1], COOKIES.old))
    eventually(function() return status_code(nodes[1], COOKIES.old, COOKIES.new) == 0 end, gateway.MS)
  end)

  it("stay as they were read when their file changes", function()
    local path = file_with("\xFF\xFE" .. (SECRETS.new .. "\r\n"):gsub(".", "%0\0"))
    local node = gateway.serve(file_with(APP), { within = { "env", "PHUB_GATEWAY_SECRET_FILE=" .. path } })
    folders.write(path, SECRETS.old)
    local _, token = node:get "/login"
    assert.same({ 200, 200, 401 },
      { status_with(node, token), status_with(node, SECRETS.new), status_with(node, SECRETS.old) })
  end)

  it("are refused by the name of their variable, and never shown", function()
    for message, env in pairs {
      ["PHUB_GATEWAY_SECRET_2 needs PHUB_GATEWAY_SECRET"] = { PHUB_GATEWAY_SECRET_2 = SECRETS.new },
      ["PHUB_GATEWAY_SECRET_3 must have"] = { PHUB_GATEWAY_SECRET = SECRETS.new, PHUB_GATEWAY_SECRET_3 = "replaces" },
      ["PHUB_GATEWAY_SECRET_FILE does not name"] = { PHUB_GATEWAY_SECRET_FILE = SECRETS.new },
      ["file must have at least 32 bytes"] = { PHUB_GATEWAY_SECRET_FILE = file_with "" },
      ["PHUB_COOKIE_2 needs PHUB_COOKIE"] = { PHUB_COOKIE_2 = SECRETS.new },
    } do
      local process = gateway.phub({ "serve", file_with(APP), "--http", "0" }, { env = env })
      assert.same({ code = 2 }, process:wait(gateway.MS))
      assert.matches(message, process.errors, 1, true)
      assert.is_nil(process.errors:find "replaces")
    end
  end)
end)
