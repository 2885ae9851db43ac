-- Lets a replay recognise a call that unchanged code makes from the same place.
local core = require "phub.core"
local program = require "phub.internal.program"

local call_sites = {}

local MAX_FRAMES = 8 -- so that recursion does not make each call dearer

local digests = setmetatable({}, { __mode = "k" }) ---@type table<function, integer>

---@param bytes string
---@return integer
local function hash(bytes) return core.once_hash((assert(core.once_pack(bytes, "code")))) end

---@param fn function
---@return integer
local function digest_of(fn)
  digests[fn] = digests[fn] or hash(string.dump(fn, true))
  return digests[fn]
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

return call_sites
