-- A snapshot of all that the function of a step can change for its callback: the state, the rows that the callback has
-- got, the variables that the function shares with the callback, and the tables and closures in those. Each table is
-- copied by itself, so a snapshot tells a table that was changed from one that was replaced.
--
-- lua/src/values/snapshot.c copies and compares the tables.
local core = require "phub.core"
local module_values = require "phub.app.once.replay.module_values"
local program = require "phub.internal.program"

local snapshots = {}

local next = core.unordered_next

---@class phub.core.snapshot
---@field add fun(self, value: any, parent: any, key: any, options: table): integer
---@field find fun(self, value: any): integer?, any, any
---@field member fun(self, position: integer): any
---@field changes fun(self): phub.once.change[]
---@field clear fun(self)

---@class phub.once.snapshot
---@field fn function  of the step
---@field roots table<any, phub.once.place>
---@field copy phub.core.snapshot  its members are the values with an identity. A root has the parent and the key false
---@field last_saved integer  the members up to this position are in the state or in rows
---@field closures function[]  among the members
---@field variables table<function, table<integer, any[]>>  by closure and index, each in a list
---@field opaque table<table, boolean>  by metatable: true if such tables are not copied
---@field unread any  nor is this table
---@field skipped? table<any, true>  values that are no members

---@class phub.once.change
---@field container table|function
---@field key any  of a closure: the index of the variable
---@field value any
---@field old any  of a table

-- A child's next step usually reaches as many tables as its last one, so it takes over that memory. The steps of other
-- children must not: each slow one would hold a large copy, and the objects in it.
---@type table<phub.once.instance, phub.core.snapshot>
local spares = setmetatable({}, { __mode = "kv" })

-- The state and the rows count whole, even if a module refers to them.
---@param self phub.once.instance
---@param snapshot phub.once.snapshot
local function add_saved(self, snapshot)
  local state = self.host.fields_of(self.state, self.module)
  if state then
    snapshot.roots[state] = { root = "state" }
    snapshot.last_saved = snapshot.copy:add(state, false, false, snapshot)
  end
  for collection, rows in next, self.host.attached_rows(self.state) or {} do
    for key, row in next, rows do
      snapshot.roots[row] = snapshot.roots[row] or { root = "row", collection = collection, key = key }
      snapshot.last_saved = snapshot.copy:add(row, false, false, snapshot)
    end
  end
end

---@param snapshot phub.once.snapshot
---@param fn function
---@param of_modules phub.once.module_values
local function add_variables(snapshot, fn, of_modules)
  local copy = {}
  for index = 1, debug.getinfo(fn, "u").nups do
    if not of_modules.variables[debug.upvalueid(fn, index)] then
      local _, value = debug.getupvalue(fn, index)
      copy[index] = { value }
      snapshot.copy:add(value, fn, index, snapshot)
    end
  end
  snapshot.variables[fn] = copy
end

---@param self phub.once.instance
---@param fn function
---@return phub.once.snapshot
function snapshots.take(self, fn)
  local of_modules = module_values.current(self)
  local snapshot = { fn = fn, roots = {}, copy = spares[self] or core.snapshot_new(), last_saved = 0, closures = {},
    variables = {}, opaque = module_values.opaque }
  spares[self] = nil
  add_saved(self, snapshot)
  -- A server with prepare_handover_state may have secrets in the part of its state that it does not save.
  snapshot.unread = self.state
  snapshot.closures = {}
  snapshot.skipped = of_modules.values
  snapshot.roots[fn] = { root = "step", site = "" }
  snapshot.copy:add(fn, false, false, snapshot)
  for _, closure in ipairs(snapshot.closures) do
    if program.has_function(closure) then add_variables(snapshot, closure, of_modules) end
  end
  return snapshot
end

--- The entries and variables that have another value now.
---@param snapshot phub.once.snapshot
---@return phub.once.change[]
function snapshots.changes(snapshot)
  local list = snapshot.copy:changes()
  for fn, copy in next, snapshot.variables do
    for index, before in next, copy do
      local _, value = debug.getupvalue(fn, index)
      local is_same = core.snapshot_is_same(before[1], value)
      if not is_same then table.insert(list, { container = fn, key = index, value = value }) end
    end
  end
  return list
end

---@param self phub.once.instance
---@param snapshot phub.once.snapshot  that is not used again
function snapshots.release(self, snapshot)
  snapshot.copy:clear()
  spares[self] = snapshot.copy
end

return snapshots
