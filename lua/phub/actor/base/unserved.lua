-- `lua5.4 wallet.lua` declares a type and ends. Without a warning it would print nothing at all.
local program = require "phub.internal.program"

local unserved = {}

local UNSERVED = "the program has ended without starting its actors. Run phub serve %s, or call actor.start"

local place ---@type string?  of the script's first type, until the warning is no longer due
local is_forgotten = false

--- Notes the declaration of a type.
---@param declarer? function
function unserved.note(declarer)
  local script = type(arg) == "table" and arg[0]
  local is_in_script = declarer and type(script) == "string" and debug.getinfo(declarer, "S").source == "@" .. script
  local is_interpreted = type(arg) == "table" and arg[-1] ~= nil -- `phub run` leaves that out
  if not is_in_script or not is_interpreted or place or is_forgotten then return end
  place = program.place()
  debug.getregistry()[unserved] = setmetatable({}, { __gc = function() -- when the Lua state closes
    if not is_forgotten and not program.is_test then program.advise(place, UNSERVED, script) end
  end })
end

--- The program has tried to start its actors, or has got another message.
function unserved.forget() is_forgotten = true end

return unserved
