-- The file of `phub backup`. doc/dev/backup_design.md has its format.
local core = require "phub.core"

local backup_file = {}

local MAGIC, VERSION = "phub backup\n", 1
local BLOCK_BYTES, DIGEST_BYTES = 1 << 20, 32
local HEADER, TRAILER = ">i8s4", ">i8i8"

---@class phub.backup.contents
---@field hub string
---@field time integer  when the backup was taken, in seconds since 1970
---@field children integer
---@field states integer
---@field entries string
---@field identity integer  the same for each reading of the file

-- Each checksum covers the one before, so no block can be missing or out of place.
---@param previous string
---@param block string
---@return string
local function checksum(previous, block) return core.digest("sha256", previous .. block) end

-- ---- writing -------------------------------------------------------------------------------------

---@class phub.backup.writer
---@field file file*
---@field previous string  the last checksum
---@field bytes integer  so far
---@field problem? string  of the first write that has failed
local Writer = {}
Writer.__index = Writer

function Writer:__close()
  if io.type(self.file) == "file" then self.file:close() end
end

---@param bytes string
function Writer:put(bytes)
  self.problem = self.problem or select(2, self.file:write(bytes))
  self.bytes = self.bytes + #bytes
end

---@param block string
function Writer:put_block(block)
  self.previous = checksum(self.previous, block)
  self:put((">s4"):pack(block) .. self.previous)
end

---@param entries string
---@return boolean  no write has failed
function Writer:write(entries)
  for at = 1, #entries, BLOCK_BYTES do self:put_block(entries:sub(at, at + BLOCK_BYTES - 1)) end
  return not self.problem
end

---@param children integer
---@param states integer
---@return boolean  the file is complete
function Writer:finish(children, states)
  self:put_block ""
  self:put_block(TRAILER:pack(children, states))
  self.problem = self.problem or select(2, self.file:close())
  return not self.problem
end

---@param path string
---@param hub string
---@param time integer
---@return phub.backup.writer?
---@return string? problem
function backup_file.create(path, hub, time)
  local file, problem = io.open(path, "wb")
  if not file then return nil, problem end
  local start = MAGIC .. (">I4"):pack(VERSION)
  local writer = setmetatable({ file = file, previous = start, bytes = 0 }, Writer)
  writer:put(start)
  writer:put_block(HEADER:pack(time, hub))
  return writer
end

-- ---- reading -------------------------------------------------------------------------------------

---@param start string  the first bytes of a file
---@return string? problem
local function check_start(start)
  if start:find "^SQLite format 3" then
    return "this is the database of one node, and no file of phub backup; use it as hub.db in that node's directory"
  elseif #start < #MAGIC + 4 and MAGIC:find(start:sub(1, #MAGIC), 1, true) == 1 then
    return "the file is cut off"
  elseif start:sub(1, #MAGIC) ~= MAGIC then
    return "this is no file of phub backup"
  end
  local version = (">I4"):unpack(start, #MAGIC + 1)
  if version == VERSION then return nil end
  return ("the backup has format %d, and this release reads format %d"):format(version, VERSION)
end

---@param file file*
---@param previous string
---@return string[]? blocks  up to the end of the file
---@return string  the last checksum, or the problem
local function read_blocks(file, previous)
  local blocks = {}
  while file:read(0) do
    local prefix = file:read(4) or ""
    local length = #prefix == 4 and (">I4"):unpack(prefix) or 0
    if length > BLOCK_BYTES then return nil, "the file is damaged" end
    local rest = file:read(length + DIGEST_BYTES) or ""
    if #rest < length + DIGEST_BYTES then return nil, "the file is cut off or damaged" end
    blocks[#blocks + 1] = rest:sub(1, length)
    previous = checksum(previous, blocks[#blocks])
    if previous ~= rest:sub(length + 1) then return nil, "the file is damaged: a checksum is wrong" end
  end
  return blocks, previous
end

--- Reads and checks the whole file.
---@param path string
---@return phub.backup.contents?
---@return string? problem
function backup_file.read(path)
  local file <close>, problem = io.open(path, "rb")
  if not file then return nil, problem end
  local start, failure = file:read(#MAGIC + 4)
  problem = failure or check_start(start or "")
  if problem then return nil, ("%s: %s"):format(path, problem) end
  local blocks, last = read_blocks(file, start)
  if not blocks then return nil, ("%s: %s"):format(path, last) end
  if blocks[#blocks - 1] ~= "" then return nil, path .. ": the file is cut off" end
  local time, hub = HEADER:unpack(blocks[1])
  local children, states = TRAILER:unpack(blocks[#blocks])
  return { hub = hub, time = time, children = children, states = states,
    entries = table.concat(blocks, "", 2, #blocks - 1), identity = (">i8"):unpack(last) }
end

return backup_file
