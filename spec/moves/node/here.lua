-- What the parts of a node's program share: its name, the plan, its trouble and its journal.
local phub = require "phub"

local CALL_TIMEOUT_MS = 200000 -- longer than any move
local PROCESS_TIMEOUT_MS = 20000

local here = { entries = {}, delays = {}, CALL_TIMEOUT_MS = CALL_TIMEOUT_MS }
local sent_by = {}

--- Adds an entry to the journal. The caller may complete it later.
function here.note(entry)
  entry.at = phub.process.now()
  entry.node = here.name
  table.insert(here.entries, entry)
  return entry
end

function here.note_result(entry, result, err)
  entry.ended = phub.process.now()
  entry.result = result
  entry.code = err and err.code
  return result
end

--- What goes wrong on this node at the moment: see `trouble` in plan.lua.
function here.trouble()
  if here.troubled_until and phub.process.now() < here.troubled_until then return here.last_trouble end
  return nil
end

--- Under strain, a callback of this node takes a random time.
---@param callback "init"|"prepare"|"alter"|"terminate"
function here.delay(callback)
  if here.delays[callback] then phub.process.sleep(math.random(0, here.delays[callback])) end
end

--- A plain process gets a call as a message that names the caller.
local function send_to_process(hub, id, how, message)
  local caller = how == "call" and phub.process.self()
  local ok, err = phub.send(hub, id, { request = message, caller = caller })
  if not ok or not caller then return ok, err end
  return phub.process.receive(function(reply) return reply.key == message.key end, PROCESS_TIMEOUT_MS)
end

--- Sends a message by id, with the next number of its sender.
---@param how "call"|"cast"|"send"
function here.send(sender, id, how, message)
  sent_by[sender] = (sent_by[sender] or 0) + 1
  message.sender = sender
  message.number = sent_by[sender]
  message.key = ("%s #%d"):format(sender, message.number)
  local entry = here.note { kind = "sent", child = id, how = how, message = message }
  local hub = here.plan.children[id].hub
  if here.plan.children[id].is_process then return here.note_result(entry, send_to_process(hub, id, how, message)) end
  return here.note_result(entry, phub[how](hub, id, message, how == "call" and CALL_TIMEOUT_MS or nil))
end

return here
