-- slow: needs Chromium and nginx
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"
local nginx = require "spec.app.support.nginx"
local os_process = require "spec.support.os_process"

local APP = "spec/app/support/sequence.lua"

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
        :format(folders.read "spec/app/gateway/browser_run.js", transport, token()))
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
      args = { "spec/app/gateway/lua_client_run.lua", "luasocket", token(), "ws://127.0.0.1:" .. nginx(nodes).port },
      env = { LD_PRELOAD = false, LUA_PATH = false, LUA_CPATH = false },
    }))
    client:expect("running", gateway.MS)
    gateway.watching(nodes).process:kill()
    client:close_stdin()
    assert.same({ code = 0 }, client:wait(gateway.MS), client.errors)
  end)
end)
