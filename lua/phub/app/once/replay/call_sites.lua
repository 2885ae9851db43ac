-- Lets a replay recognise a call that unchanged code makes from the same place.
local core = require "phub.app.core"
local program = require "phub.internal.program"
local sources = require "phub.internal.sources"

local call_sites = {}

local MAX_FRAMES = 8 -- so that recursion does not make each call dearer
local NEAR_FRAMES = 4
local MAX_TEXT, MAX_WRAPPERS = 1024, 2

local digests = setmetatable({}, { __mode = "k" }) ---@type table<function, integer>
local definitions = setmetatable({}, { __mode = "k" }) ---@type table<function, table|false>  false outside the program

---@param bytes string
---@return integer
local function hash(bytes) return core.once_hash((assert(core.once_pack(bytes, "code")))) end

---@param fn function
---@return integer
local function digest_of(fn)
  digests[fn] = digests[fn] or hash(string.dump(fn, true))
  return digests[fn]
end
call_sites.digest_of = digest_of

---@param texts string[]
---@param fn function
---@param depth integer
local function add_texts(texts, fn, depth)
  for word in string.dump(fn, true):gmatch "[a-zA-Z_][!-~][!-~]+" do table.insert(texts, word) end
  for i = 1, debug.getinfo(fn, "u").nups do
    local _, value = debug.getupvalue(fn, i)
    if type(value) == "string" then table.insert(texts, value:sub(1, MAX_TEXT)) end
    if depth < MAX_WRAPPERS and program.has_function(value) then add_texts(texts, value, depth + 1) end
  end
end

--- A digest of the words in the constants and upvalues of a function, and of those that it wraps. It survives a move.
---@param fn function
---@return integer
function call_sites.texts_of(fn)
  local texts = {}
  if program.has_function(fn) then add_texts(texts, fn, 0) end
  return hash(table.concat(texts, " "))
end

--- Adds a whole number to a digest. Journals hold the results, so this function must not change.
---@param digest integer
---@param number number?
---@return integer
function call_sites.mix(digest, number)
  local z = ((digest ~ number) + 0x9e3779b97f4a7c15) * 0xbf58476d1ce4e5b9
  return z ~ z >> 29
end

--- A digest of the bytecode and the current lines of the program's nearest functions on the stack. It changes when one
--- of them is edited or moved, and with the version of Lua. nil if tail calls have removed all of them.
---@return integer?
function call_sites.current()
  local frames = {}
  for level = 2, math.huge do
    local info = debug.getinfo(level, "Slf")
    if not info or #frames == MAX_FRAMES then break end
    if program.owns(info) then table.insert(frames, string.pack("<jj", digest_of(info.func), info.currentline)) end
  end
  return frames[1] and hash(table.concat(frames))
end

-- Lua gives no columns. The pending operands tell a call in the argument of a sleep from another call on its line.
---@param level integer
---@return integer
---@return boolean  one of them is process.sleep
local function count_operands(level)
  local count, slot, has_sleep = 0, 0, false
  repeat
    slot = slot + 1
    local name, value = debug.getlocal(level + 1, slot)
    if name == "(temporary)" then
      count = count + 1
      has_sleep = has_sleep or rawequal(value, core.program_sleep)
    end
  until not name
  return count, has_sleep
end

-- Unless `load` has got a name for a chunk, its source is its text.
---@param fn function
---@param source string
---@return integer
local function digest_of_chunk(fn, source)
  local is_text = source ~= "" and load(source, "=source", "t")
  return is_text and hash(source) or digest_of(fn)
end

--- A digest of the nearest lines on the stack, up to the first function that is not the program's. Lines of `files`
--- count by their text, and others by their number and bytecode.
---@param first integer  the level of the stack, as the caller counts
---@param files table<string, phub.source>  by the name of the chunk
---@param others table<integer, true>  gets digests of the code from other files
---@return integer
---@return boolean  the call is in the argument of a sleep
---@return string  the nearest line of `files`
function call_sites.near(first, files, others)
  local site, is_in_sleep, nearest = -1, false, nil
  for level = first + 1, first + NEAR_FRAMES do
    local info = debug.getinfo(level, "lf")
    if not info then break end
    local fn = info.func
    if definitions[fn] == nil then definitions[fn] = program.has_function(fn) and debug.getinfo(fn, "S") end
    local definition = definitions[fn]
    if not definition then break end
    local file = files[definition.source]
    local line = file and sources.line(file, info.currentline)
    nearest = nearest or line
    if file then
      site = call_sites.mix(site, sources.site(file, definition, info.currentline))
    else
      definition.digest = definition.digest or digest_of_chunk(fn, definition.source)
      others[definition.digest] = true
      site = call_sites.mix(site, digest_of(fn) + info.currentline)
    end
    if not line or line:find("sleep", 1, true) then
      local count, has_sleep = count_operands(level)
      site = site + count
      is_in_sleep = is_in_sleep or has_sleep
    end
  end
  return site, is_in_sleep, nearest or ""
end

return call_sites
