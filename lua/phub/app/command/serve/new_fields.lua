-- `phub serve --dev`: stores a field that the code adds to `state` in the existing actors, instead of refusing the code.
--
-- The field is a default until all of them have stored it. Only then is it recorded, so an interrupted start fills in
-- the rest the next time, and a method can clear the field afterwards.
local added_fields = require "phub.app.actor.base.added_fields"
local backfill = require "phub.app.actor.state.backfill"
local core = require "phub.core"
local find = require "phub.app.find"

local new_fields = {}

local FIND_MS, STORE_MS = 30000, 5000
local FILLED = "%s--dev has filled in %s for the existing actors of %s. " ..
  "A deploy needs defaults or a higher state_version"

---@class phub.serve.addition
---@field def phub.actor.definition
---@field fields string[]
---@field defaults? table  as the program has declared them

---@param def phub.actor.definition
---@param names string  of the fields
---@return string? problem
local function store_in_actors(def, names)
  local rows, err = find.page(def.name, { select = {}, timeout = FIND_MS })
  if not rows then return ("%s cannot be filled in for %s: %s"):format(names, def.name, assert(err).message) end
  for _, row in ipairs(rows) do
    err = select(2, backfill.store(def.name, row.name, STORE_MS))
    if err then core.log("warn", ("%s:%s may lack %s: %s"):format(def.name, row.name, names, err.message)) end
  end
  if rows[1] then core.log("warn", FILLED:format(def.place, names, def.name), "advice") end
end

--- For before actor.start.
---@return fun(): string?  fills the fields in after that start, or returns the problem
function new_fields.accept()
  local additions = {} ---@type phub.serve.addition[]
  function added_fields.on_added(declared, fields)
    local def = declared --[[@as phub.actor.definition]]
    table.insert(additions, { def = def, fields = fields, defaults = def.defaults })
    def.defaults = core.copy(def.defaults or {})
    for _, field in ipairs(fields) do def.defaults[field] = def.state[field] end
  end
  return function()
    for _, addition in ipairs(additions) do
      local problem = store_in_actors(addition.def, table.concat(addition.fields, ", "))
      if problem then return problem end
      addition.def.defaults = addition.defaults
    end
    added_fields.on_added = nil
    added_fields.store()
  end
end

return new_fields
