-- `lua5.4 wallet.lua` declares a type and ends. Without a warning it would print nothing at all.
local program = require "phub.internal.program"

local unserved = {}

local UNSERVED = "the program has ended without starting its actors. Run phub serve %s, or call actor.start"

local place ---@type string?  of the script's first type, until the warning is no longer due
local is_forgotten = false

-- A script that would start its actors has ended early, probably by an error that is reported already.
---@param script string
---@return boolean
local function mentions_start(script)
  local file <close> = io.open(script, "rb")
  return file ~= nil and (file:read "a" or ""):find "%.start%s*[({]" ~= nil
end

--- Notes the declaration of a type.
---@param declarer? function
function unserved.note(declarer)
  local script = type(arg) == "table" and arg[0]
  if type(script) ~= "string" then return end
  local is_in_script = declarer and debug.getinfo(declarer, "S").source == "@" .. script
  local is_interpreted = arg[-1] ~= nil -- `phub run` leaves that out
  if not is_in_script or not is_interpreted or place or is_forgotten then return end
  place = program.place()
  debug.getregistry()[unserved] = setmetatable({}, { __gc = function() -- when the Lua state closes
    if is_forgotten or program.is_test or mentions_start(script) then return end
    program.advise(place, UNSERVED, script)
  end })
end

--- The program has tried to start its actors, or has got another message.
function unserved.forget() is_forgotten = true end

return unserved
