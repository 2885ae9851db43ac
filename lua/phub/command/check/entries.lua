-- Reads the entries of a backup one at a time (doc/dev/backup_design.md), and tells the kinds of records apart.
local backup_file = require "phub.command.backup_file"
local core = require "phub.core"

local entries = { CHILD = "C", STATE = "S", RECORD = "R", SLEEP = "W" }

---@alias phub.check.visitor fun(kind: string, id: string, a: string, b: string)

local ENTRY, HEAD_BYTES, LENGTH_BYTES = ">c1i8s4s4s4", 9, 4
local FIRST_BINARY, LAST_BINARY = 0xc4, 0xc6 -- the type bytes of MessagePack

-- The position behind the entry at `at`. If the bytes end earlier, the result is a lower bound beyond their end.
---@param bytes string
---@param at integer
---@return integer
local function end_of(bytes, at)
  at = at + HEAD_BYTES
  for _ = 1, 3 do
    if at + LENGTH_BYTES > #bytes + 1 then return at + LENGTH_BYTES end
    at = at + LENGTH_BYTES + string.unpack(">I4", bytes, at)
  end
  return at
end

--- Returns what is left behind the last complete entry.
---@param bytes string
---@param visit phub.check.visitor
---@return string
function entries.visit_complete(bytes, visit)
  local at = 1
  while end_of(bytes, at) <= #bytes + 1 do
    local kind, _, id, a, b, after = string.unpack(ENTRY, bytes, at)
    visit(kind, id, a, b)
    at = after
  end
  return bytes:sub(at)
end

--- Raises if the file is damaged.
---@param path string
---@param visit phub.check.visitor
---@param count_bytes fun(bytes: integer)
---@return phub.backup.description
function entries.each(path, visit, count_bytes)
  local parts, missing = {}, 0 -- a large entry is joined once, when all of its blocks are there
  local contents, problem = backup_file.scan(path, function(block)
    table.insert(parts, block)
    missing = missing - #block
    if missing <= 0 then
      local rest = entries.visit_complete(table.concat(parts), visit)
      parts = { rest }
      missing = end_of(rest, 1) - 1 - #rest
    end
    count_bytes(#block)
    core.sleep(0)
  end)
  if not contents then error(problem, 0) end
  if table.concat(parts) ~= "" then error(path .. ": the last entry is cut off", 0) end
  return contents
end

--- An entry of a child that is not static.
---@param kind string
---@param id string
---@param a string
---@param b string
---@return string
function entries.pack(kind, id, a, b) return string.pack(ENTRY, kind, 0, id, a, b) end

--- The records of phub.once have binary keys, and timers have texts.
---@param packed_key string
---@return boolean
function entries.is_once_record(packed_key)
  local first = packed_key:byte()
  return first >= FIRST_BINARY and first <= LAST_BINARY
end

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
