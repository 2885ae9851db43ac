-- The option `open` of phub_client for Defold with its extension "websocket", which supports wss:// and HTML5:
--
--   function init(self)
--     self.client = phub_client.connect { url = URL, token = token, json = json, open = open, now = socket.gettime }
--   end
--   function update(self) self.client:update() end
--   function final(self) self.client:close() end
local websocket = rawget(_G, "websocket")

---@param url string
---@param on phub_client.socket_events
---@return phub_client.socket
return function(url, on)
  local has_ended = false -- Defold may then give the same handle to another connection
  local connection = websocket.connect(url, {}, function(_, _, data)
    if data.event == websocket.EVENT_CONNECTED then return on.open() end
    if data.event == websocket.EVENT_MESSAGE then return on.message(data.message) end
    has_ended = data.event == websocket.EVENT_DISCONNECTED
    on.close(data.message)
  end)
  return {
    send = function(text) websocket.send(connection, text, { type = websocket.DATA_TYPE_TEXT }) end,
    close = function() if not has_ended then websocket.disconnect(connection) end end,
  }
end
