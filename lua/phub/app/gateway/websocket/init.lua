-- GET /_socket: the gateway's own protocol on a WebSocket.
--
--   session.lua     the messages of one user (doc/api/websocket.md), which message.lua parses
--   calls.lua       runs that user's calls, in order for each actor
-- The rest also serves the program's protocols (../socket):
--   handshake.lua   checks and accepts the request
--   connection.lua  reads frames, notices silence, and closes
--   frames.lua      joins frames to messages, and makes frames
--   idle.lua        waits for the sockets that have no reader
--   output.lua      the frames that wait for a slow client
local handshake = require "phub.app.gateway.websocket.handshake"
local Session = require "phub.app.gateway.websocket.session"

---@param request phub.gateway.request
---@param config phub.gateway.config
---@return phub.gateway.response
return function(request, config)
  return handshake.check(request) or handshake.accept(request, config, Session.new)
end
