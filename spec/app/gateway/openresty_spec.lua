-- extra: needs nginx
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"
local nginx = require "spec.app.support.nginx"
local uv = require "luv"

describe("the Lua client in OpenResty", function()
  after_each(gateway.finish)

  it("serves concurrent requests through a kill of each gateway", function()
    if not uv.fs_stat "/usr/lib/nginx/modules/ngx_http_lua_module.so" then
      return pending "needs libnginx-mod-http-lua, which conflicts with Debian's luajit"
    end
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
