-- The frame of a backup: its first bytes, which name the format, and blocks with checksums.
local core = require "phub.core"

local MAGIC, NEWEST_VERSION = "phub backup\n", 4
local BLOCK_BYTES, DIGEST_BYTES, LENGTH_BYTES = 1 << 20, 32, 4

local blocks = { MAGIC = MAGIC, BYTES = BLOCK_BYTES }

---@class phub.backup.reader
---@field file file*
---@field previous string  the last checksum

-- Each checksum covers the one before, so no block can be missing or out of place.
---@param previous string
---@param block string
---@return string
local function checksum(previous, block) return core.digest("sha256", previous .. block) end

--- The first bytes of a file. They also stand for the checksum before the first block.
---@param version integer
---@return string
function blocks.start(version) return MAGIC .. (">I4"):pack(version) end

---@param previous string
---@param block string
---@return string bytes
---@return string checksum
function blocks.pack(previous, block)
  local digest = checksum(previous, block)
  return (">s4"):pack(block) .. digest, digest
end

---@param reader phub.backup.reader
---@return integer? version
---@return string? problem
function blocks.read_start(reader)
  local start, problem = reader.file:read(#MAGIC + 4)
  if problem then return nil, problem end
  start = start or ""
  if start:find "^SQLite format 3" then
    return nil, "this is the database of one node, and no file of phub backup; " ..
      "use it as hub.db in that node's directory"
  elseif #start < #MAGIC + 4 and MAGIC:find(start:sub(1, #MAGIC), 1, true) == 1 then
    return nil, "the file is cut off"
  elseif start:sub(1, #MAGIC) ~= MAGIC then
    return nil, "this is no file of phub backup"
  end
  reader.previous = start
  local version = (">I4"):unpack(start, #MAGIC + 1)
  if version >= 1 and version <= NEWEST_VERSION then return version end
  return nil, ("the backup has format %d, and this release reads formats up to %d"):format(version, NEWEST_VERSION)
end

---@param reader phub.backup.reader
---@return string? block
---@return string? problem
function blocks.read(reader)
  local prefix, failure = reader.file:read(LENGTH_BYTES)
  if not prefix or #prefix < LENGTH_BYTES then return nil, failure or "the file is cut off" end
  local length = (">I4"):unpack(prefix)
  if length > BLOCK_BYTES then return nil, "the file is damaged" end
  local rest, problem = reader.file:read(length + DIGEST_BYTES)
  if not rest or #rest < length + DIGEST_BYTES then return nil, problem or "the file is cut off or damaged" end
  local block = rest:sub(1, length)
  reader.previous = checksum(reader.previous, block)
  if reader.previous ~= rest:sub(length + 1) then return nil, "the file is damaged: a checksum is wrong" end
  return block
end

--- Seeks past the next empty block, without checking any.
---@param reader phub.backup.reader
---@return string? problem
function blocks.skip(reader)
  repeat
    local prefix = reader.file:read(LENGTH_BYTES) or ""
    if #prefix < LENGTH_BYTES then return "the file is cut off or damaged" end
    local length = (">I4"):unpack(prefix)
    reader.file:seek("cur", length)
    reader.previous = reader.file:read(DIGEST_BYTES) or ""
  until length == 0
  return nil
end

return blocks
