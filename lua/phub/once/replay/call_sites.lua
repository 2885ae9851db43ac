-- Lets a replay recognise a call that unchanged code makes from the same place.
local core = require "phub.core"
local program = require "phub.internal.program"
local sources = require "phub.internal.sources"

local call_sites = {}

local MAX_FRAMES = 8 -- so that recursion does not make each call dearer
local NEAR_FRAMES = 4
local MAX_TEXT = 1024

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

--- A digest of the words in a function's constants, and of its upvalues that are strings. It survives a move.
---@param fn function
---@return integer
function call_sites.texts_of(fn)
  local texts, info = {}, debug.getinfo(fn, "Su")
  local bytecode = info.what == "C" and "" or string.dump(fn, true)
  for word in bytecode:gmatch "[a-zA-Z_][!-~][!-~]+" do table.insert(texts, word) end
  for i = 1, info.nups do
    local _, value = debug.getupvalue(fn, i)
    if type(value) == "string" then table.insert(texts, value:sub(1, MAX_TEXT)) end
  end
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
local function count_operands(level)
  local count, slot = 0, 0
  repeat
    slot = slot + 1
    local name = debug.getlocal(level + 1, slot)
    if name == "(temporary)" then count = count + 1 end
  until not name
  return count
end

--- A digest of the nearest lines on the stack, up to the first function that is not the program's. Lines of `files`
--- count by their text, and others by their number and bytecode.
---@param first integer  the level of the stack, as the caller counts
---@param files table<string, phub.source>  by the name of the chunk
---@param others table<integer, true>  gets the digests of the functions from other files
---@return integer
function call_sites.near(first, files, others)
  local site = -1
  for level = first + 1, first + NEAR_FRAMES do
    local info = debug.getinfo(level, "lf")
    if not info then break end
    local fn = info.func
    if definitions[fn] == nil then definitions[fn] = program.has_function(fn) and debug.getinfo(fn, "S") end
    local definition = definitions[fn]
    if not definition then break end
    local file = files[definition.source]
    if file then
      site = call_sites.mix(site, sources.site(file, definition, info.currentline))
      if sources.line(file, info.currentline):find("sleep", 1, true) then site = site + count_operands(level) end
    else
      others[digest_of(fn)] = true
      site = call_sites.mix(site, digest_of(fn) + info.currentline)
    end
  end
  return site
end

return call_sites
