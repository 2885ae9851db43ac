-- The file of a single backup, or of a point of an archive. doc/dev/backup_design.md has the formats.
local blocks = require "phub.backup.format.blocks"
local core = require "phub.core"

local backup_file = {}

local JOINT_VERSION = 3 -- an index, and then an ordinary backup of each hub
local LABELS_VERSION = 4 -- like 2, but specs may have `requires`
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
---@field is_joint? true  the file has other hubs too
---@field position? phub.backup.position
---@field may_have_requires? true

---@class phub.backup.index  of a joint backup
---@field hubs string[]
---@field time integer

---@class phub.backup.description: phub.backup.header
---@field children integer
---@field states integer
---@field gaps? phub.backup.gap[]  of an incomplete file
---@field identity integer  the same for each reading of the file

---@class phub.backup.contents: phub.backup.description
---@field entries string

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
  local bytes
  bytes, self.previous = blocks.pack(self.previous, block)
  self:put(bytes)
end

---@param entries string
---@return boolean  no write has failed
function Writer:write(entries)
  if self.damaged then
    local bytes = self.partial_entry .. entries
    self.partial_entry = bytes:sub(core.entries_length(bytes, self.damaged) + 1)
    if self.unmatched_segments then core.match_segments(bytes, self.unmatched_segments) end
  end
  for at = 1, #entries, blocks.BYTES do self:put_block(entries:sub(at, at + blocks.BYTES - 1)) end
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
---@param mode "wb"|"ab"
---@param version integer
---@param header string  the first block
---@param may_have_segments? boolean
---@return phub.backup.writer?
---@return string? problem
local function open_writer(path, mode, version, header, may_have_segments)
  local file, problem = io.open(path, mode)
  if not file then return nil, problem end
  local start = blocks.start(version)
  local writer = setmetatable({ file = file, previous = start, bytes = 0, partial_entry = "" }, Writer)
  writer.damaged = may_have_segments and {} or nil
  writer:put(start)
  writer:put_block(header)
  return writer
end

---@param path string
---@param hub string
---@param time integer
---@param position? phub.backup.position
---@param may_have_segments? boolean  without these and a position, the file has format 1, which 0.5.0 reads
---@param may_have_requires? boolean  then 0.10.0 refuses the file, instead of taking it for damaged
---@return phub.backup.writer?
---@return string? problem
function backup_file.create(path, hub, time, position, may_have_segments, may_have_requires)
  local header = HEADER:pack(time, hub)
  if position then
    header = header .. POSITION:pack(position.name, position.previous, position.cluster, position.first_kept,
      position.is_incomplete and 1 or 0)
  end
  local version = (position or may_have_segments) and 2 or 1
  return open_writer(path, "wb", may_have_requires and LABELS_VERSION or version, header, may_have_segments)
end

--- Begins a joint backup. `append` then adds these hubs, in this order and with this time.
---@param path string
---@param hubs string[]
---@param time integer
---@return string? problem
function backup_file.create_index(path, hubs, time)
  local index = { (">i8"):pack(time) }
  for _, hub in ipairs(hubs) do table.insert(index, (">s4"):pack(hub)) end
  local writer, problem = open_writer(path, "wb", JOINT_VERSION, table.concat(index))
  if not writer then return problem end
  local _, failure = writer.file:close()
  return writer.problem or failure --[[@as string?]]
end

---@param path string
---@param hub string
---@param time integer
---@param may_have_requires? boolean
---@return phub.backup.writer?
---@return string? problem
function backup_file.append(path, hub, time, may_have_requires)
  return open_writer(path, "ab", may_have_requires and LABELS_VERSION or 2, HEADER:pack(time, hub), true)
end

-- ---- reading -------------------------------------------------------------------------------------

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

--- Raises if the block is malformed.
---@param block string
---@return phub.backup.index
local function unpack_index(block)
  local time, at = (">i8"):unpack(block)
  local hubs = {}
  repeat
    hubs[#hubs + 1], at = (">s4"):unpack(block, at)
  until at > #block
  return { hubs = hubs, time = time }
end

---@param reader phub.backup.reader
---@return any  a phub.backup.header, or a phub.backup.index
---@return string? problem
local function read_first_block(reader)
  local version, problem = blocks.read_start(reader)
  if not version then return nil, problem end
  local block, failure = blocks.read(reader)
  if not block then return nil, failure end
  local ok, first = pcall(version == JOINT_VERSION and unpack_index or unpack_header, block)
  if not ok then return nil, "the file is damaged" end
  if version == LABELS_VERSION then first.may_have_requires = true end
  return first
end

---@param reader phub.backup.reader
---@return phub.backup.header?
---@return string? problem
local function read_header(reader)
  local header, problem = read_first_block(reader)
  if header and header.hubs then return nil, "the file is no point of an archive, since it has several hubs" end
  return header, problem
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
    local block, problem = blocks.read(reader)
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

--- Reads what follows a header.
---@param reader phub.backup.reader
---@param header phub.backup.header
---@param each fun(entries: string)
---@return phub.backup.description?
---@return string? problem
local function read_body(reader, header, each)
  local problem = read_entries(reader, each)
  if problem then return nil, problem end
  local trailer, failure = blocks.read(reader)
  if not trailer then return nil, failure end
  local ok, children, states, gaps = pcall(unpack_trailer, trailer)
  if not ok then return nil, "the file is damaged" end
  return { hub = header.hub, time = header.time, position = header.position, children = children, states = states,
    gaps = gaps, is_joint = header.is_joint, may_have_requires = header.may_have_requires,
    identity = ((">i8"):unpack(reader.previous)) }
end

--- Checks only the trailer, except in a pipe.
---@param reader phub.backup.reader
---@return string? problem
local function skip_body(reader)
  local problem
  if reader.file:seek() then problem = blocks.skip(reader) else problem = read_entries(reader, function() end) end
  return problem or select(2, blocks.read(reader))
end

---@param reader phub.backup.reader
---@return phub.backup.header?
---@return string? problem
local function skip_entries(reader)
  local header, problem = read_header(reader)
  problem = problem or skip_body(reader)
  if problem then return nil, problem end
  return header
end

---@param reader phub.backup.reader
---@param index phub.backup.index
---@param each fun(entries: string)
---@param wanted string|true|nil  a hub, or all
---@return phub.backup.description[]?
---@return string? problem
local function read_joint(reader, index, each, wanted)
  local names = table.concat(index.hubs, ", ")
  if not wanted then return nil, ("a backup of several hubs (%s) must be a regular file"):format(names) end
  local found = {}
  for _, hub in ipairs(index.hubs) do
    local header, problem = read_first_block(reader)
    if not header then return nil, problem end
    if header.hub ~= hub or header.time ~= index.time then return nil, "the file is damaged: its index is wrong" end
    header.is_joint = true
    if wanted == true or wanted == hub then
      found[#found + 1], problem = read_body(reader, header, each)
    else
      problem = skip_body(reader)
    end
    if problem then return nil, problem end
  end
  if not found[1] then return nil, ("the backup has no hub %s, only %s"):format(wanted, names) end
  return found
end

---@param reader phub.backup.reader
---@param each fun(entries: string)
---@param wanted string|true|nil  of a joint backup
---@return phub.backup.description[]?
---@return string? problem
local function read_all(reader, each, wanted)
  local first, problem = read_first_block(reader)
  if not first then return nil, problem end
  local found = {} ---@type phub.backup.description[]?
  if first.hubs then
    found, problem = read_joint(reader, first, each, wanted)
  else
    found[1], problem = read_body(reader, first, each)
  end
  if problem then return nil, problem end
  if reader.file:read(0) then return nil, "the file is damaged: bytes follow its end" end
  return found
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

--- The hubs of a regular file. It reads only the first block.
---@param path string
---@return string[]?
---@return string? problem
---@return integer? time  of the backup, in seconds since 1970
function backup_file.hubs(path)
  local first, problem = with_reader(path, read_first_block)
  if not first then return nil, problem end
  return first.hubs or { first.hub }, nil, first.time
end

--- Checks the whole file in constant memory. It may hold only differences.
---@param path string
---@param each fun(entries: string)  gets whole entries, after their check
---@return phub.backup.description?
---@return string? problem
function backup_file.scan_any(path, each)
  local found, problem = with_reader(path, read_all, each)
  return found and found[1], problem
end

---@param path string
---@param each fun(entries: string)
---@param wanted string|true|nil
---@return phub.backup.description[]?
---@return string? problem
local function scan_whole(path, each, wanted)
  local found, problem = with_reader(path, read_all, each, wanted)
  local position = found and found[1].position
  local is_difference = position and position.name:find "%.diff$"
  if is_difference then return nil, path .. ": this file has only differences; give the directory of its archive" end
  return found, problem
end

--- The same for a file that must hold a whole hub.
---@param path string
---@param each fun(entries: string)
---@param hub? string  which to read if the file has several
---@return phub.backup.description?
---@return string? problem
function backup_file.scan(path, each, hub)
  local found, problem = scan_whole(path, each, hub)
  return found and found[1], problem
end

--- The same for all hubs of the file.
---@param path string
---@param each fun(entries: string)
---@return phub.backup.description[]?
---@return string? problem
function backup_file.scan_hubs(path, each) return scan_whole(path, each, true) end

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
  return file ~= nil and file:read(#blocks.MAGIC) == blocks.MAGIC
end

--- Reads and checks a whole hub.
---@param path string
---@param hub? string  which to read if the file has several
---@return phub.backup.contents?
---@return string? problem
function backup_file.read(path, hub)
  local parts = {}
  local description, problem = backup_file.scan(path, function(entries) table.insert(parts, entries) end, hub)
  if not description then return nil, problem end
  local contents = description --[[@as phub.backup.contents]]
  contents.entries = table.concat(parts)
  return contents
end

return backup_file
