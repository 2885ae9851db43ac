-- The top-level fields of the state that a step's function changes. A replay skips the function, so the new values are
-- recorded with the step's results, and the replay assigns them.
local core = require "phub.core"
local program = require "phub.internal.program"

local changes = {}

local next = core.unordered_next

---@alias phub.once.changes table<any, string>  packed values by key; a removed field has a packed nil

local WARNING = "a step has changed the field %s of the state. A replay skips the step and assigns the field, so a " ..
  "local that points into the field keeps the old contents: return the value, and assign it after the step"

-- A module that saves something else than its state has to say which table holds the fields.
local function fields_of(self)
  local module = self.module
  if module.fields_of then return module.fields_of(self.state) end
  return not module.prepare_handover_state and type(self.state) == "table" and self.state or nil
end

local function pack(value) return (core.once_pack(value, "field")) end

--- Takes a snapshot of the fields, and returns a function that finds the changes since. A value that cannot be
--- serialised is left out: the callback has to remove it before the commit anyway.
---@param self phub.once.instance
---@param fn function  of the step
---@return fun(): phub.once.changes?
function changes.watch(self, fn)
  local fields, before = fields_of(self) or {}, {}
  for key, value in next, fields do before[key] = pack(value) or false end
  return function()
    local found = {}
    for key, value in next, fields do
      local is_same = before[key] and core.equals_packed(value, before[key])
      if not is_same and type(key) ~= "table" and pack(key) then found[key] = pack(value) end
    end
    for key in next, before do
      if rawget(fields, key) == nil and type(key) ~= "table" and pack(key) then found[key] = pack(nil) end
    end
    local first = next(found)
    if first == nil then return nil end
    program.warn_once(program.place_of(fn), WARNING, core.text(first))
    return found
  end
end

---@param self phub.once.instance
---@param recorded phub.once.changes
function changes.assign(self, recorded)
  local fields = fields_of(self)
  if not fields then return end
  for key, packed in next, recorded do rawset(fields, key, core.once_unpack(packed)) end
end

return changes
