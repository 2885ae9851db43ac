-- The help of `phub state` for actors.
local NOTES = [[
migrate restarts each actor of a type whose state is older than the type's state_version, so that it is converted.
It also stores the type's defaults in each actor that lacks one, and deletes a history that the type no longer keeps.]]

---@type phub.command.addition
return function(own)
  return { notes = own.notes .. "\n" .. NOTES, arguments = own.arguments .. " | migrate TYPE" }
end
