-- POST /_ack/ID: the client of a stream shows that it is still there. A proxy hides the loss of a client for many minutes.
--
-- A balancer may bring the request to any node, so the id begins with a digest of the name of the stream's node. The rest is
-- random, which is why the request needs no token.
local ask = require "phub.peer.ask"
local core = require "phub.core"
local response = require "phub.app.gateway.http.response"

local acks = {}

---@class phub.gateway.ack_record  is ended by <close>
---@field id string
---@field silent_ms number  the stream counts it up, and an acknowledgement resets it

local QUESTION = "gateway_ack"
local NODE_DIGITS, RANDOM_BYTES = 16, 16
local FORWARD_MS = 2000
local ACCEPTED = { status = 204, headers = response.headers "text/plain", body = "" }

local records = {} ---@type table<string, phub.gateway.ack_record>
local Record = { __close = function(record) records[record.id] = nil end }

---@param node string
---@return string
local function digest_of(node) return core.hex_encode(core.digest("sha256", node)):sub(1, NODE_DIGITS) end

---@return string
function acks.new_id()
  return digest_of(core.node_started() and core.node_self() or "") .. core.hex_encode(core.random_bytes(RANDOM_BYTES))
end

---@param id string
---@return phub.gateway.ack_record
function acks.expect(id)
  records[id] = setmetatable({ id = id, silent_ms = 0 }, Record)
  return records[id]
end

---@param id string
---@return boolean  whether this node has the stream
local function note(id)
  local record = records[id]
  if record then record.silent_ms = 0 end
  return record ~= nil
end

ask.handle(QUESTION, function(_, id) return note(id) end)

---@param id string
---@return boolean
local function forward(id)
  if #id ~= NODE_DIGITS + 2 * RANDOM_BYTES or not core.node_started() then return false end
  for _, node in ipairs(core.node_list()) do
    if digest_of(node) == id:sub(1, NODE_DIGITS) then return ask.node(node, { QUESTION, id }, FORWARD_MS) == true end
  end
  return false
end

---@param id string
---@return phub.gateway.response
function acks.answer(_, _, id)
  if note(id) or forward(id) then return ACCEPTED end
  return response.not_found "no reachable node has this stream"
end

return acks
