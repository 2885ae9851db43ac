-- Reads the entries of a backup one at a time (doc/dev/backup_design.md), and tells the kinds of records apart.
local backup_file = require "phub.backup.format.file"
local core = require "phub.core"

local entries = { CHILD = "C", STATE = "S", RECORD = "R", SLEEP = "W", DELETED_RECORD = "r" }

---@alias phub.check.visitor fun(kind: string, id: string, a: string, b: string)

local FIRST_BINARY, LAST_BINARY = 0xc4, 0xc6 -- the type bytes of MessagePack

entries.visit_complete = backup_file.visit

--- Raises if the file is damaged.
---@param path string
---@param hub string  which to read if the file has several
---@param visit phub.check.visitor
---@param count_bytes fun(bytes: integer)
---@return phub.backup.description
function entries.each(path, hub, visit, count_bytes)
  local contents, problem = backup_file.scan(path, function(block)
    backup_file.visit(block, visit)
    count_bytes(#block)
    core.sleep(0)
  end, hub)
  if not contents then error(problem, 0) end
  return contents
end

---@class phub.backup.child  with packed values
---@field id string
---@field spec? string
---@field state? string
---@field records table<string, string>  by packed key

--- Iterates over the children of sorted entries.
---@param next_batch fun(): string?
---@return fun(): phub.backup.child?
function entries.children(next_batch)
  local batch, at = next_batch(), 1
  return function()
    local child
    while batch do
      local kind, _, id, a, b, after = backup_file.ENTRY:unpack(batch, at)
      if child and id ~= child.id then break end
      child = child or { id = id, records = {} }
      if kind == entries.CHILD then child.spec = a end
      if kind == entries.STATE then child.state = a end
      if kind == entries.RECORD then child.records[a] = b end
      at = after
      if at > #batch then
        batch = next_batch()
        at = 1
      end
    end
    return child
  end
end

--- An entry of a child that is not static.
---@param kind string
---@param id string
---@param a string
---@param b string
---@return string
function entries.pack(kind, id, a, b) return string.pack(backup_file.ENTRY, kind, 0, id, a, b) end

--- The records of phub.app.once have binary keys, and timers have texts.
---@param packed_key string
---@return boolean
function entries.is_once_record(packed_key)
  local first = packed_key:byte()
  return first >= FIRST_BINARY and first <= LAST_BINARY
end

--- True for a segment of sealed idempotency keys, and for an index of segments.
---@param packed_key string
---@return boolean
function entries.is_sealed(packed_key) return packed_key:find "^\xc4.[sx]" ~= nil end

--- The name and the record of a timer that is set; nil for any other record.
---@param key string  packed
---@param value string  packed
---@return string?, table?
function entries.timer_of(key, value)
  if entries.is_once_record(key) then return nil end
  local name = core.once_unpack(key)
  if type(name) ~= "string" or name == core.once_timer then return nil end
  local record = core.timer_unpack(value)
  if record[1] == nil then return nil end
  return name, record
end

return entries
