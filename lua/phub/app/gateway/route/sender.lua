-- Who has sent a request to a route, and so owns the idempotency keys of the handler's calls.
--
-- A handler may take its keys from the request, and two clients may choose the same one. An actor stores the owner with
-- the key, and refuses the key to any other owner. Separate keys for each user would be wrong: a key that the program
-- shares on purpose, or that was stored without an owner, would run its call a second time.
local async = require "phub.internal.async"
local core = require "phub.core"
local senders = require "phub.internal.senders"

---@class phub.gateway.sender : phub.sender
---@field private sub? string
---@field private is_backend? boolean
---@field private sent_key? string  the header Idempotency-Key
---@field private has_ended? true  the request has been answered
---@field has_spawned? true  the handler has started work that may change an actor unseen
---@field cookies? table<string, true>  the values of Set-Cookie that phub.http has joined for the handler
local Sender = {}
Sender.__index = Sender

---@param request { user?: table, is_backend?: boolean, headers: table }
---@return phub.gateway.sender
function Sender.new(request)
  return setmetatable({
    sub = request.user and request.user.sub, is_backend = request.is_backend,
    sent_key = request.headers["idempotency-key"],
  }, Sender)
end

function Sender:__close() self.has_ended = true end

function Sender:note_spawn() self.has_spawned = true end

---@param text string
function Sender:note_cookies(text)
  if self.has_ended then return end
  self.cookies = self.cookies or {}
  self.cookies[text] = true
end

--- A handler may find its user in a cookie or a link. Outside a handler, this does nothing.
---@param sub string  of a valid token
function Sender.note_verified(sub)
  local self = senders.current() --[[@as phub.gateway.sender?]]
  if self and not self.sub and not self.has_ended then self.sub = sub end
end

--- Without a user, only a key that the client has chosen has an owner. So a webhook can share a key with a user's route.
--- The same holds once the request has ended, since a process that outlives it may be a worker for all users.
--- A future.async remains part of the request.
---@param key string
---@return string?
function Sender:owner_of(key)
  local is_clients = self.sent_key and self.sent_key ~= "" and key:find(self.sent_key, 1, true)
  local is_in_request = not self.has_ended or async.scopes[core.self()]
  if self.sub and (is_clients or is_in_request) then return "user:" .. self.sub end
  if not is_clients then return nil end
  return self.is_backend and "backend" or "stranger"
end

return Sender
