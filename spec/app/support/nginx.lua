-- nginx with the configuration of doc/operations/proxies.md, in front of three nodes of spec.app.support.gateway.
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local free_ports = require "spec.support.free_ports"
local gateway = require "spec.app.support.gateway"
local os_process = require "spec.support.os_process"

local PREAMBLE = "daemon off; master_process off; pid nginx.pid;\n"
local LUA_MODULES = [[
load_module /usr/lib/nginx/modules/ndk_http_module.so;
load_module /usr/lib/nginx/modules/ngx_http_lua_module.so;
]]

-- The Lua module may be missing. The guide's locations that need it are then left out.
local function read_recipe()
  local recipe = folders.read "doc/operations/proxies.md":match "```nginx\n(.-)```"
  local module <close> = io.open(LUA_MODULES:match "%S+lua_module.so")
  if module then return LUA_MODULES .. recipe end
  return (recipe:gsub("location [^{]*%b{}", function(location) return location:find "_by_lua" and "" end))
end

---@param locations? string  further ones
---@param directives? string  for the block `http`
---@return table  a client without a token
return function(nodes, locations, directives)
  local folder, proxy, settings = folders.new(), gateway.at(free_ports(1)[1]), "access_log off;" .. (directives or "")
  for kind in ("client_body proxy fastcgi uwsgi scgi"):gmatch "%S+" do
    settings = ("%s %s_temp_path %s;"):format(settings, kind, kind)
  end
  folders.write(folder .. "/nginx.conf", PREAMBLE .. read_recipe()
    :gsub("10%.0%.0%.(%d):8080", function(i) return "127.0.0.1:" .. nodes[tonumber(i)].port end)
    :gsub("listen 80;", ("listen 127.0.0.1:%d; %s"):format(proxy.port, locations or ""))
    :gsub("\nhttp {", "%0" .. settings))
  local process = gateway.own(os_process.start("/usr/sbin/nginx", {
    args = { "-p", folder, "-c", "nginx.conf", "-e", "stderr" },
    env = { LD_PRELOAD = false, LUA_PATH = false, LUA_CPATH = false, PHUB_GATEWAY_SECRET = gateway.SECRET },
  }))
  eventually(function() return pcall(proxy.connect, proxy), process.errors end, gateway.MS)
  return proxy
end
