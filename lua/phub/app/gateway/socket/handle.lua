-- `ws`: what the callbacks of gateway.socket know of their socket, and can do with it.
local async = require "phub.internal.async"
local core = require "phub.core"
local frames = require "phub.app.gateway.websocket.frames"
local schema = require "phub.internal.schema"

local LAST_SHARE = 0.1 -- of the timeout, in which `send` no longer waits, so that the callback can return in time

---@class phub.gateway.ws
---@field user? table  what `accept` has returned; after `true`, the request's user
---@field params table<string, string>  the decoded segments that the path names
---@field protocol? string
---@field state table  for the program; empty at first
---@field pid phub.pid  of the socket's process, whose messages go to `info`
local Handle = {}
Handle.__index = Handle

--- The attempt of a callback is the scope of its process and of its future.async functions, and of nothing else.
--- A method that found `ws` in a variable would send before its commit, and again in each replay.
---@param ws phub.gateway.ws
---@param name string  of the method
---@return phub.gateway.socket_attempt
local function attempt_of(ws, name)
  if getmetatable(ws) ~= Handle then error(("call ws:%s with a colon"):format(name), 3) end
  local attempt = async.scopes[core.self()] --[[@as phub.gateway.socket_attempt?]]
  if attempt and attempt.ws == ws then return attempt end
  error(("ws:%s works only in the callbacks of that socket: send a message to ws.pid instead"):format(name), 3)
end

---@param attempt phub.gateway.socket_attempt
---@param frame string
---@return boolean
local function push(attempt, frame)
  return attempt.connection:push(frame, attempt.ws.pid, attempt.deadline - LAST_SHARE * attempt.config.timeout)
end

--- Sends a text message. Waits only while too much is unsent.
---@param text string  UTF-8
---@return boolean  false if the socket has closed, or the client has hung up
function Handle:send(text)
  local attempt = attempt_of(self, "send")
  if type(text) ~= "string" then schema.argerror(1, "send", "string", text) end
  if not utf8.len(text) then error("ws:send: the text is not UTF-8; use send_binary for bytes", 2) end
  return push(attempt, frames.text(text))
end

--- Sends a binary message. Waits only while too much is unsent.
---@param bytes string
---@return boolean  false if the socket has closed, or the client has hung up
function Handle:send_binary(bytes)
  local attempt = attempt_of(self, "send_binary")
  if type(bytes) ~= "string" then schema.argerror(1, "send_binary", "string", bytes) end
  return push(attempt, frames.new(frames.BINARY, bytes))
end

--- Closes the socket after the messages that have been sent. Does not wait.
---@param code? integer  1000 (the default) to 1003, 1007 to 1014, or 3000 to 4999
---@param reason? string  UTF-8, which is cut to 123 bytes
function Handle:close(code, reason)
  local connection = attempt_of(self, "close").connection
  local number = code == nil and frames.codes.NORMAL or math.type(code) and math.tointeger(code)
  if not (number and frames.is_close_code(number)) then
    schema.argerror(1, "close", "a code such as 1000, or 3000 to 4999", code)
  end
  local is_text = reason == nil or type(reason) == "string" and utf8.len(reason)
  if not is_text then error("ws:close: the reason must be UTF-8 text", 2) end
  connection:close_patiently(number --[[@as integer]], reason)
end

---@param client phub.gateway.socket_client
---@return phub.gateway.ws  without its pid
return function(client)
  return setmetatable({ user = client.user, params = client.params, protocol = client.protocol, state = {} }, Handle)
end
