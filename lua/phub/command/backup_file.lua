-- The file of `phub backup`. doc/dev/backup_design.md has its format.
local core = require "phub.core"

local backup_file = {}

local MAGIC, VERSION = "phub backup\n", 1
local BLOCK_BYTES, DIGEST_BYTES = 1 << 20, 32
local HEADER, TRAILER, GAP = ">i8s4", ">i8i8", ">s4s4"

---@class phub.backup.description
---@field hub string
---@field time integer  when the backup was taken, in seconds since 1970
---@field children integer
---@field states integer
---@field gaps? phub.backup.gap[]  of an incomplete file
---@field identity integer  the same for each reading of the file

---@class phub.backup.contents: phub.backup.description
---@field entries string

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
---@param gaps? phub.backup.gap[]
---@return boolean  the file is written
function Writer:finish(children, states, gaps)
  local trailer = { TRAILER:pack(children, states) }
  for _, gap in ipairs(gaps or {}) do table.insert(trailer, GAP:pack(gap.kind, gap.id or "")) end
  self:put_block ""
  self:put_block(table.concat(trailer))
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

---@class phub.backup.reader
---@field file file*
---@field previous string  the last checksum

---@param reader phub.backup.reader
---@return string? block
---@return string? problem
local function read_block(reader)
  local prefix, failure = reader.file:read(4)
  if not prefix or #prefix < 4 then return nil, failure or "the file is cut off" end
  local length = (">I4"):unpack(prefix)
  if length > BLOCK_BYTES then return nil, "the file is damaged" end
  local rest, problem = reader.file:read(length + DIGEST_BYTES)
  if not rest or #rest < length + DIGEST_BYTES then return nil, problem or "the file is cut off or damaged" end
  local block = rest:sub(1, length)
  reader.previous = checksum(reader.previous, block)
  if reader.previous ~= rest:sub(length + 1) then return nil, "the file is damaged: a checksum is wrong" end
  return block
end

--- Raises if the block is malformed.
---@param trailer string
---@return integer children
---@return integer states
---@return phub.backup.gap[]?
local function unpack_trailer(trailer)
  local children, states, at = TRAILER:unpack(trailer)
  local gaps = {}
  while at <= #trailer do
    local kind, id
    kind, id, at = GAP:unpack(trailer, at)
    table.insert(gaps, { kind = kind, id = id ~= "" and id or nil })
  end
  return children, states, gaps[1] and gaps
end

---@param file file*
---@param each fun(entries: string)
---@return phub.backup.description?
---@return string? problem
local function scan(file, each)
  local start, problem = file:read(#MAGIC + 4)
  problem = problem or check_start(start or "")
  if problem then return nil, problem end
  local reader = { file = file, previous = start }
  local header, block, trailer
  header, problem = read_block(reader)
  if not header then return nil, problem end
  repeat
    block, problem = read_block(reader)
    if not block then return nil, problem end
    if block ~= "" then each(block) end
  until block == ""
  trailer, problem = read_block(reader)
  if not trailer then return nil, problem end
  if file:read(0) then return nil, "the file is damaged: bytes follow its end" end
  local has_header, time, hub = pcall(string.unpack, HEADER, header)
  local has_trailer, children, states, gaps = pcall(unpack_trailer, trailer)
  if not has_header or not has_trailer then return nil, "the file is damaged" end
  return { hub = hub, time = time, children = children, states = states, gaps = gaps,
    identity = ((">i8"):unpack(reader.previous)) }
end

--- Checks the whole file in constant memory.
---@param path string
---@param each fun(entries: string)  gets each block after its check. An entry may span blocks
---@return phub.backup.description?
---@return string? problem
function backup_file.scan(path, each)
  local file <close>, failure = io.open(path, "rb")
  if not file then return nil, failure end
  local description, problem = scan(file, each)
  if not description then return nil, ("%s: %s"):format(path, problem) end
  return description
end

--- True if the file begins like a backup. It reads nothing from a pipe.
---@param path string
---@return boolean
function backup_file.is_backup(path)
  local file <close> = io.open(path, "rb")
  if not file or not file:seek "set" then return false end
  return file:read(#MAGIC) == MAGIC
end

--- Reads and checks the whole file.
---@param path string
---@return phub.backup.contents?
---@return string? problem
function backup_file.read(path)
  local blocks = {}
  local description, problem = backup_file.scan(path, function(block) table.insert(blocks, block) end)
  if not description then return nil, problem end
  local contents = description --[[@as phub.backup.contents]]
  contents.entries = table.concat(blocks)
  return contents
end

return backup_file
