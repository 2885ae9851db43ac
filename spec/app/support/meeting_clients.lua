-- Starts the JavaScript client on both transports, and the Lua client, for a gateway that serves meeting.lua.
--
-- A client watches meeting/a, and obeys these lines: `user NAME TOKEN`, `say ID`, `echo BYTES`, `pause MS` and `report`.
local dkjson = require "dkjson"
local eventually = require "spec.support.eventually"
local gateway = require "spec.app.support.gateway"
local os_process = require "spec.support.os_process"
local socket = require "socket"
local uv = require "luv"
local websocket = require "spec.app.support.websocket"

local Client = {}
Client.__index = Client

function Client:send(...) self.process:write(table.concat({ ... }, " ") .. "\n") end

function Client:await(condition)
  return eventually(function()
    socket.sleep(0.1)
    self:send "report"
    local text = self.process:expect("^{.*", gateway.MS)
    local report = dkjson.decode(text)
    return condition(report) and report, self.kind .. ": " .. text
  end, gateway.MS)
end

-- Each begins as the user who is named after its kind. `tree` has the clients' code, and is this one by default.
return function(port, tree)
  tree = assert(uv.fs_realpath(tree or "."))
  local app = tree .. (uv.fs_stat(tree .. "/lua/phub/app") and "/lua/phub/app" or "/lua/phub") -- the clients of 0.4.0 have none
  local clients = {}
  for i, kind in ipairs { "http", "socket", "lua" } do
    local process
    if kind == "lua" then
      process = gateway.own(os_process.start("luajit", {
        args = { "spec/app/gateway/meeting_client.lua", tree .. "/lua/phub_client.lua", "ws://127.0.0.1:" .. port, kind,
          websocket.token(kind) },
        env = { LD_PRELOAD = false, LUA_PATH = false, LUA_CPATH = false },
      }))
    else
      process = gateway.javascript("spec/app/gateway/meeting_client.mjs",
        app .. "/gateway/client/client.js", kind, "http://127.0.0.1:" .. port, kind, websocket.token(kind))
    end
    clients[i] = setmetatable({ kind = kind, user = kind, process = process, makers = {} }, Client)
  end
  return clients
end
