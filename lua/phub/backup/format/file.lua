-- The file of a single backup, or of a point of an archive. doc/dev/backup_design.md has the formats.
local core = require "phub.core"

local backup_file = {}

local MAGIC, NEWEST_VERSION = "phub backup\n", 2
local BLOCK_BYTES, DIGEST_BYTES = 1 << 20, 32
local HEADER, TRAILER, GAP = ">i8s4", ">i8i8", ">s4s4"
local POSITION = ">s4s4i8i8B"
local ENTRY_HEAD_BYTES, LENGTH_BYTES = 9, 4

backup_file.ENTRY = ">c1i8s4s4s4"

---@class phub.backup.position  of a point in its archive
---@field name string  of its file, from the archive's directory
---@field previous string  the name of the point before it, or ""
---@field cluster integer  the id; 0 if it was not founded yet
---@field first_kept integer  points with lower numbers have expired
---@field is_incomplete boolean  the file has gaps

---@class phub.backup.header
---@field hub string
---@field time integer  when the backup was taken, in seconds since 1970
---@field position? phub.backup.position

---@class phub.backup.description: phub.backup.header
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
---@field damaged? table<string, true>  the children with a segment that does not have its checksum
---@field partial_entry string  at the end of what was checked for that
---@field unmatched_segments? table<string, string|false>  the child of each missing segment; false: no index lists it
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
  if self.damaged then
    local bytes = self.partial_entry .. entries
    self.partial_entry = bytes:sub(core.entries_length(bytes, self.damaged) + 1)
    if self.unmatched_segments then core.match_segments(bytes, self.unmatched_segments) end
  end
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
---@param position? phub.backup.position
---@param may_have_segments? boolean  without these and a position, the file has format 1, which 0.5.0 reads
---@return phub.backup.writer?
---@return string? problem
function backup_file.create(path, hub, time, position, may_have_segments)
  local file, problem = io.open(path, "wb")
  if not file then return nil, problem end
  local start = MAGIC .. (">I4"):pack((position or may_have_segments) and 2 or 1)
  local writer = setmetatable({ file = file, previous = start, bytes = 0, partial_entry = "" }, Writer)
  writer.damaged = may_have_segments and {} or nil
  writer:put(start)
  local header = HEADER:pack(time, hub)
  if position then
    header = header .. POSITION:pack(position.name, position.previous, position.cluster, position.first_kept,
      position.is_incomplete and 1 or 0)
  end
  writer:put_block(header)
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
  if version >= 1 and version <= NEWEST_VERSION then return nil end
  return ("the backup has format %d, and this release reads formats up to %d"):format(version, NEWEST_VERSION)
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

--- Raises if the block is malformed.
---@param block string
---@return phub.backup.header
local function unpack_header(block)
  local time, hub, at = HEADER:unpack(block)
  if at > #block then return { hub = hub, time = time } end
  local name, previous, cluster, first_kept, flag = POSITION:unpack(block, at)
  return { hub = hub, time = time, position = { name = name, previous = previous, cluster = cluster,
    first_kept = first_kept, is_incomplete = flag ~= 0 } }
end

---@param reader phub.backup.reader
---@return phub.backup.header?
---@return string? problem
local function read_header(reader)
  local start, problem = reader.file:read(#MAGIC + 4)
  problem = problem or check_start(start or "")
  if problem then return nil, problem end
  reader.previous = start
  local block, failure = read_block(reader)
  if not block then return nil, failure end
  local ok, header = pcall(unpack_header, block)
  if not ok then return nil, "the file is damaged" end
  return header
end

---@param bytes string  the beginning of an entry
---@return integer  a lower bound of the bytes that it lacks
local function count_missing(bytes)
  local length = ENTRY_HEAD_BYTES
  for _ = 1, 3 do
    length = length + LENGTH_BYTES
    if length > #bytes then break end
    length = length + (">I4"):unpack(bytes, length - LENGTH_BYTES + 1)
  end
  return length - #bytes
end

---@param reader phub.backup.reader
---@param each fun(entries: string)
---@return string? problem
local function read_entries(reader, each)
  local parts, missing = {}, 0 -- a large entry is joined once, when all of its blocks are there
  while true do
    local block, problem = read_block(reader)
    if not block then return problem end
    if block == "" then return parts[1] and "the file is damaged: its last entry is cut off" end
    table.insert(parts, block)
    missing = missing - #block
    if missing <= 0 then
      local bytes = parts[2] and table.concat(parts) or block
      local length = core.entries_length(bytes)
      parts = {}
      if length < #bytes then
        parts[1] = bytes:sub(length + 1)
        missing = count_missing(parts[1])
        bytes = bytes:sub(1, length)
      end
      each(bytes)
    end
  end
end

---@param reader phub.backup.reader
---@param each fun(entries: string)
---@return phub.backup.description?
---@return string? problem
local function read_all(reader, each)
  local header, problem = read_header(reader)
  problem = problem or read_entries(reader, each)
  if not header or problem then return nil, problem end
  local trailer, failure = read_block(reader)
  if not trailer then return nil, failure end
  if reader.file:read(0) then return nil, "the file is damaged: bytes follow its end" end
  local ok, children, states, gaps = pcall(unpack_trailer, trailer)
  if not ok then return nil, "the file is damaged" end
  return { hub = header.hub, time = header.time, position = header.position, children = children, states = states,
    gaps = gaps, identity = ((">i8"):unpack(reader.previous)) }
end

---@param reader phub.backup.reader
---@return phub.backup.header?
---@return string? problem
local function skip_entries(reader)
  local header, problem = read_header(reader)
  if not header then return nil, problem end
  repeat
    local prefix = reader.file:read(LENGTH_BYTES) or ""
    if #prefix < LENGTH_BYTES then return nil, "the file is cut off or damaged" end
    local length = (">I4"):unpack(prefix)
    reader.file:seek("cur", length)
    reader.previous = reader.file:read(DIGEST_BYTES) or ""
  until length == 0
  local trailer, failure = read_block(reader)
  return trailer and header, failure
end

---@param path string
---@param read fun(reader: phub.backup.reader, ...): any, string?
---@return any
---@return string? problem  with the path
local function with_reader(path, read, ...)
  local file <close>, failure = io.open(path, "rb")
  if not file then return nil, failure end
  local result, problem = read({ file = file, previous = "" }, ...)
  return result, problem and ("%s: %s"):format(path, problem)
end

---@param path string
---@return phub.backup.header?
---@return string? problem
function backup_file.header(path) return with_reader(path, read_header) end

--- Also checks that the file has its end, but reads no entries.
---@param path string
---@return phub.backup.header?
---@return string? problem
function backup_file.skim(path) return with_reader(path, skip_entries) end

--- Checks the whole file in constant memory. It may hold only differences.
---@param path string
---@param each fun(entries: string)  gets whole entries, after their check
---@return phub.backup.description?
---@return string? problem
function backup_file.scan_any(path, each) return with_reader(path, read_all, each) end

--- The same for a file that must hold a whole hub.
---@param path string
---@param each fun(entries: string)
---@return phub.backup.description?
---@return string? problem
function backup_file.scan(path, each)
  local found, problem = backup_file.scan_any(path, each)
  local is_difference = found and found.position and found.position.name:find "%.diff$"
  if is_difference then return nil, path .. ": this file has only differences; give the directory of its archive" end
  return found, problem
end

--- For whole entries.
---@param entries string
---@param visit fun(kind: string, id: string, a: string, b: string, n: integer)
function backup_file.visit(entries, visit)
  local at = 1
  while at <= #entries do
    local kind, n, id, a, b, after = string.unpack(backup_file.ENTRY, entries, at)
    visit(kind, id, a, b, n)
    at = after
  end
end

--- True if the file begins like a backup. It reads nothing from a pipe.
---@param path string
---@return boolean
function backup_file.is_backup(path)
  if select(2, core.real_path(path)) ~= "file" then return false end -- closing a named pipe would discard its contents
  local file <close> = io.open(path, "rb")
  return file ~= nil and file:read(#MAGIC) == MAGIC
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
