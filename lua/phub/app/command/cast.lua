-- The help and the arguments of `phub cast` for actors.
local METHOD = "For an actor, MSG is a method with its arguments, as for phub call.\nAny other child"

---@type phub.command.addition
return function(own)
  return { notes = own.notes:gsub("^The child", METHOD), arguments = "ID MSG [ARG...]", most = math.maxinteger }
end
