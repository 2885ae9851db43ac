-- turn: needs Chromium and nginx
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local gateway = require "spec.support.gateway"
local nginx = require "spec.support.nginx"
local os_process = require "spec.support.os_process"
local uv = require "luv"

local APP = "spec/support/sequence.lua"

local function token() return gateway.jwt { sub = "ann", exp = os.time() + 3600 } end

describe("through a kill of the gateway behind nginx, calls take effect once and gaps are reported", function()
  after_each(gateway.finish)

  for _, transport in ipairs { "socket", "http" } do
    it("in Chromium, with the transport " .. transport, function()
      local pages = folders.new()
      folders.write(pages .. "/index.html", "<!doctype html>")
      local nodes = gateway.cluster(APP, { "--static", pages })
      local browser = require "spec.support.browser".start()
      local _ <close> = setmetatable({}, { __close = function() browser:stop() end })
      local page = browser:open(nginx(nodes).url)
      page:run(([[(async (options) => { %s })({ transport: %q, token: %q })
        .then(() => "done", (error) => `${error}`).then((outcome) => (window.progress = outcome))]])
        :format(folders.read "spec/gateway/browser_run.js", transport, token()))
      local function progress_after(known)
        return eventually(function()
          local progress = page:run "return window.progress ?? 'starting'"
          return progress ~= known and progress
        end, gateway.MS)
      end
      assert.equal("running", progress_after "starting")
      gateway.watching(nodes).process:kill()
      page:run "window.finish()"
      assert.equal("done", progress_after "running")
    end)
  end

  it("under LuaJIT", function()
    local nodes = gateway.cluster(APP)
    local client = gateway.own(os_process.start("luajit", {
      args = { "spec/gateway/lua_client_run.lua", "luasocket", token(), "ws://127.0.0.1:" .. nginx(nodes).port },
      env = { LD_PRELOAD = false, LUA_PATH = false, LUA_CPATH = false },
    }))
    client:expect("running", gateway.MS)
    gateway.watching(nodes).process:kill()
    client:close_stdin()
    assert.same({ code = 0 }, client:wait(gateway.MS), client.errors)
  end)
end)

describe("the Lua client in OpenResty", function()
  after_each(gateway.finish)

  it("serves concurrent requests through a kill of each gateway", function()
    local nodes, urls = gateway.cluster(gateway.APP), {}
    for i, node in ipairs(nodes) do urls[i] = ('"ws://127.0.0.1:%d"'):format(node.port) end
    local example = folders.read "examples/clients/openresty.lua"
    local proxy = nginx(nodes, ("location = /deposit { %s }"):format(example:match "content_by_lua_block %b{}"),
      ('lua_package_path "%s/lua/?.lua;%s/examples/clients/?.lua;;"; %s'):format(uv.cwd(), uv.cwd(),
        (example:match "init_worker_by_lua_block %b{}":gsub('"ws://.*"', table.concat(urls, ", ")))))
    local sum = 0
    for _, node in ipairs(nodes) do
      local requests = {}
      for i = 1, 40 do requests[i] = proxy:connect():send("GET", "/deposit") end
      for i, request in ipairs(requests) do
        if i == 2 then node.process:kill() end
        sum = sum + tonumber((select(2, request:response())))
      end
      node:start()
      for _, other in ipairs(nodes) do other:await_ready() end
    end
    assert.same({ 120 * 121 / 2, 120 }, { sum, select(2, nodes[1]:get "/wallet/ann").balance })
  end)
end)
