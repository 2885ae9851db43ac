-- The unread messages of a process, without those that phub sends for its own purposes.
local core = require "phub.core"

local mailboxes = {}

-- phub's own messages are looked for only at the front of a mailbox. A cast to an actor may bring one along.
local MAX_SCANNED = 1000
local UNPACKED_BYTES = 1 << 20

local OWN_KINDS = { capture = true, alter = true, mark = true }
local OWN_OPERATIONS = { release = true, tick = true, needs = true, continue = true, reply = true, succeed = true }
local SENT_BY_PROCESS = { call = true, down = true, exit = true, stop = true }

---@class phub.processes.message
---@field kind "call"|"cast"|"message"|"topic"|"timer"|"down"|"exit"|"stop"|"capture"|"alter"|"mark"
---@field from? phub.pid
---@field value? any
---@field bytes? integer  instead of `value`, if that is packed and large
---@field is_stale? true  its timer was cancelled or set again, so no callback will get it

---@param value any
---@return boolean
local function is_envelope(value)
  return type(value) == "table" and rawequal(debug.getmetatable(value), core.once_envelope)
end

--- Also for the message of a timer.
---@param message phub.processes.message
---@return boolean
function mailboxes.is_own(message)
  if message.is_stale then return true end
  if is_envelope(message.value) then return OWN_OPERATIONS[message.value.op] == true end
  if message.kind == "timer" and message.value then return message.value[2] == core.once_timer end
  return OWN_KINDS[message.kind] == true
end

--- The program's messages among the first `count` and at least the first thousand, and the number of all of them.
---@param pid phub.pid
---@param count? integer
---@param bytes? integer  that may be unpacked
---@return phub.processes.message[]
---@return integer
function mailboxes.read(pid, count, bytes)
  local messages, length = {}, core.mailbox_length(pid) or 0
  if length == 0 then return messages, 0 end
  for _, message in ipairs(core.process_messages(pid, MAX_SCANNED + 2 * (count or 0), bytes or UNPACKED_BYTES)) do
    if mailboxes.is_own(message) then length = length - 1 else table.insert(messages, message) end
  end
  return messages, math.max(length, #messages)
end

---@param pid phub.pid
---@return integer  the program's unread messages
function mailboxes.count(pid) return (select(2, mailboxes.read(pid))) end

--- A copy of what the program has sent, if an envelope of exactly_once or of an idempotency key carries it.
---@param message phub.processes.message
---@return any
function mailboxes.content(message)
  local value = message.value
  if not is_envelope(value) then return value end
  if type(value.body) == "string" and #value.body <= UNPACKED_BYTES then return (core.once_unpack(value.body)) end
  return value.op == "prepare" and "(its sender waits for its turn)" or value
end

--- A pid with the child id or the name of its process, if that is on this node. The serial 0 stands for a node.
---@param pid phub.pid
---@return string
function mailboxes.process_text(pid)
  local text, view = core.text(pid), core.process_view(pid)
  if text:find "%.0>$" then return "a process of " .. (pid --[[@as any]]).node end
  local name = view and (view.id or view.names[1] or view.own_hub and "hub " .. view.own_hub)
  return name and ("%s (%s)"):format(text, name) or text
end

--- Casts and plain messages carry only the node of their sender.
---@param message phub.processes.message
---@return string
function mailboxes.sender(message)
  if message.kind == "timer" or message.kind == "topic" then return message.kind end
  if OWN_KINDS[message.kind] then return "hub" end
  if message.from and SENT_BY_PROCESS[message.kind] then return mailboxes.process_text(message.from) end
  return "a process of " .. (message.from and (message.from --[[@as any]]).node or core.node_self())
end

--- The sender of a message that phub.app.once handles, if the message names one.
---@param input phub.once.input
---@return string?
function mailboxes.sender_of_input(input)
  if input.timer then return "timer" end
  return input.sender and "child " .. input.sender.id
end

return mailboxes
