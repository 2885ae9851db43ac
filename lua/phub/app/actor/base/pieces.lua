-- Questions to another node whose answer may exceed max_message. It is sent in pieces.
local ask = require "phub.peer.ask"
local core = require "phub.app.core"

local pieces = {}

local PIECE_BYTES = 16384

--- For a handler, which returns the result.
---@param say fun(part: table)
---@param answer? table
---@param err? phub.error  without an answer
---@return string?, phub.error?
function pieces.answer(say, answer, err)
  if not answer then return nil, err end
  local bytes = assert(core.state_pack(answer))
  local last = (#bytes - 1) // PIECE_BYTES * PIECE_BYTES
  for at = 1, last, PIECE_BYTES do say { bytes:sub(at, at + PIECE_BYTES - 1) } end
  return bytes:sub(last + 1)
end

---@param node string
---@param question table
---@param timeout number
---@return table?, phub.error?
function pieces.ask(node, question, timeout)
  local parts = {}
  local function collect(part) table.insert(parts, part[1]) end
  local last, err = ask.node(node, question, timeout, collect)
  if not last then return nil, err end
  return core.once_unpack(table.concat(parts) .. last)
end

return pieces
