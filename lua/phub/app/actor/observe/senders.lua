-- Says who has sent an actor's message, and to which trace it belongs.
local senders = {}

---@alias phub.actor.sender_kind "user"|"backend"|"route"|"command"|"actor"|"task"|"timer"|"program"

---@param message phub.actor.message
---@param input? phub.once.input  nil for a reader
---@return phub.once.origin?
function senders.origin(message, input) return input and input.origin or message.origin end

--- A gateway of 0.3.0 sends no origin, but names its user in the message.
---@param message phub.actor.message
---@param input? phub.once.input  nil for a reader
---@return phub.actor.sender_kind
---@return string? name
function senders.of(message, input)
  local origin = senders.origin(message, input)
  if origin and origin.kind then return origin.kind, origin.name end
  if input and input.timer then return "timer" end
  if input and input.sender then return "actor", input.sender.id end
  if message.caller then return "user", message.caller end
  return "program"
end

--- The name is a user's text, and may hold any byte.
---@param kind phub.actor.sender_kind
---@param name? string
---@return string
function senders.text(kind, name) return name and kind .. " " .. name or kind end

---@param message phub.actor.message
---@param input? phub.once.input  nil for a reader
---@return string?  32 hexadecimal digits
function senders.trace_id(message, input)
  local origin = senders.origin(message, input)
  local trace = input and input.span or origin and origin.trace
  return trace and trace.trace_id
end

return senders
