-- phub_client in OpenResty. All requests of a worker share one socket, as a backend:
--
--   env PHUB_GATEWAY_SECRET;
--   init_worker_by_lua_block { require "openresty".start { "ws://10.0.0.1:8080", "ws://10.0.0.2:8080" } }
--   content_by_lua_block { ngx.say((require "openresty".call("wallet", "ann", "deposit", { amount = 1 }))) }
local ngx = rawget(_G, "ngx")
local semaphore = require "ngx.semaphore"
local has_resty, websocket = pcall(require, "resty.websocket.client")
if not has_resty then websocket = require "nginx.websocket.client" end -- its name in Debian

local openresty = {}
local wake, waiting, client = semaphore.new(), 0, nil

local function update_soon()
  if wake:count() < 1 then wake:post() end
end

local function open(url, on)
  local socket = assert(websocket:new { max_payload_len = 2 ^ 24 })
  local reader = ngx.thread.spawn(function()
    local is_open, err = socket:connect(url, { ssl_verify = true })
    if is_open then on.open() end
    while is_open do
      update_soon()
      local data, kind
      data, kind, err = socket:recv_frame()
      if kind == "text" then on.message(data) end
      is_open = data and kind ~= "close"
    end
    on.close(err)
    update_soon()
  end)
  local function close()
    ngx.thread.kill(reader)
    socket.sock:close()
  end
  return { send = function(text) assert(socket:send_text(text)) end, close = close }
end

--- A socket belongs to the timer that has opened it, so only that timer updates the client.
---@param url string|string[]
function openresty.start(url)
  client = require "phub_client".connect {
    url = url, token = os.getenv "PHUB_GATEWAY_SECRET", json = require "cjson", open = open, now = ngx.now,
    timeout = 30000,
  }
  assert(ngx.timer.at(0, function()
    while waiting > 0 or not ngx.worker.exiting() do
      client:update()
      wake:wait(0.1)
    end
    client:close()
  end))
end

--- Waits for the method's result.
---@param kind string
---@param name string
---@param method string
---@param args? table
---@return any, phub_client.error?
function openresty.call(kind, name, method, args)
  local done, outcome = semaphore.new(), { nil, { code = "unreachable", message = "nginx is stopping" } }
  assert(client):actor(kind, name):call(method, args, function(...)
    outcome, waiting = { ... }, waiting - 1
    done:post()
  end)
  waiting = waiting + 1
  update_soon()
  done:wait(60)
  return outcome[1], outcome[2]
end

return openresty
