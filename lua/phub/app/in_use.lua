-- What the program uses of the application layer. Each part enters itself here, so that phub.app.operator and phub.app.find can
-- consult it without loading it.

--- Makes `self` of a packed state, for reading. False if the actor does not exist.
---@alias phub.app.decode_actor fun(def: phub.actor.definition, name: string, packed: string): table|false|nil, phub.error?

---@class phub.app.in_use
---@field once? table  the module phub.once
---@field actor_types table<string, phub.actor.definition>  the declared ones, by name
---@field decode_actor? phub.app.decode_actor  there whenever a type is declared
---@field gateways? { memory: (fun(): integer), problems: (fun(): phub.problem.finding[]) }  of those that are running
---@field sql_pools table<phub.operator.sql_pool, true>
local in_use = { actor_types = {}, sql_pools = setmetatable({}, { __mode = "k" }) }

---@return phub.actor.definition[]  sorted by name
function in_use.list_actor_types()
  local list = {}
  for _, def in next, in_use.actor_types do list[#list + 1] = def end
  table.sort(list, function(a, b) return a.name < b.name end)
  return list
end

return in_use
