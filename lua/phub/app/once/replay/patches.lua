-- A patch holds what the function of a step has changed: in the state, in rows, and in the callback's own variables and
-- tables. A replay skips the function and applies the patch, so the rest of the callback sees the same values, and the
-- same tables in the same places.
--
-- An assignment of a value that cannot be saved is left out. Correct code has such assignments, as when its steps open a
-- connection at the first use.
local classes = require "phub.app.once.replay.classes"
local core = require "phub.core"
local module_values = require "phub.app.once.replay.module_values"
local places = require "phub.app.once.replay.places"
local program = require "phub.internal.program"
local snapshots = require "phub.app.once.replay.snapshots"

local patches = {}

local next = core.unordered_next

---@alias phub.once.operand integer|string  the number of a node, or a packed value

---@class phub.once.node  a value that existed before the step, or a new table
---@field root? "state"|"row"|"step"
---@field collection? string  of a row
---@field parent? integer  the number of an earlier node
---@field key? any  as in phub.once.place
---@field names? string[]  of a closure's variables
---@field new? string  a new table, packed without the entries that assignments give it
---@field class? integer  the number of the earlier node that is the new table's metatable

---@class phub.once.assignment
---@field node integer
---@field key phub.once.operand  in a closure, the packed index of the variable
---@field value phub.once.operand
---@field copy? string  the packed value, for the state or a row, in case a deploy has removed the variable that held it

---@class phub.once.patch
---@field nodes phub.once.node[]
---@field assignments phub.once.assignment[]

local function pack(value) return (core.once_pack(value, "value")) end

local function names_of(fn)
  local names = {}
  for index = 1, debug.getinfo(fn, "u").nups do names[index] = debug.getupvalue(fn, index) end
  return names
end

-- ---- Recording

local function has_methods(object)
  local metatable = debug.getmetatable(object)
  return metatable ~= nil and not pack(setmetatable({}, metatable))
end

local function is_handle(value) return type(value) == "thread" or type(value) == "userdata" and not pack(value) end

-- An object around a file or a socket. Its fields describe that handle, which a replay does not bring back.
local function is_resource(object)
  if type(object) ~= "table" or not has_methods(object) then return false end
  for _, value in next, object do
    if is_handle(value) then return true end
  end
  return false
end

local IS_PLAIN = { ["nil"] = true, boolean = true, number = true, string = true }

---@class phub.once.patch_writer
---@field patch phub.once.patch
---@field found phub.once.places
---@field numbers table<any, integer>  of the nodes
---@field new_tables table[]
---@field find_class fun(class: table): phub.once.path?
---@field paths table<table, phub.once.path|false>  by class
local Writer = {}
Writer.__index = Writer

---@return phub.once.path|false
function Writer:class_of(object)
  local class = debug.getmetatable(object)
  if self.paths[class] == nil then self.paths[class] = self.find_class(class) or false end
  return self.paths[class]
end

---@return boolean
function Writer:can_record(...)
  local queue, seen = table.pack(...), {}
  local length = queue.n
  for i = 1, math.huge do
    if i > length then return true end
    local value = queue[i]
    if not (IS_PLAIN[type(value)] or self.found[value] or seen[value]) then
      seen[value] = true
      if type(value) ~= "table" and not pack(value) then return false end
      if type(value) == "table" then
        if has_methods(value) and not self:class_of(value) then return false end
        for key, member in next, value do
          queue[length + 1], queue[length + 2] = key, member
          length = length + 2
        end
      end
    end
  end
  return true
end

local function needs_node(found, value) return type(value) == "table" or found[value] ~= nil and not pack(value) end

---@param path phub.once.path
---@return integer
function Writer:path(path)
  if self.numbers[path] then return self.numbers[path] end
  local node = { root = not path.parent and "step" or nil, key = path.key }
  node.parent = path.parent and self:path(path.parent)
  if type(path.value) == "function" then node.names = names_of(path.value) end
  table.insert(self.patch.nodes, node)
  self.numbers[path] = #self.patch.nodes
  return #self.patch.nodes
end

---@return integer
function Writer:node(value)
  if self.numbers[value] then return self.numbers[value] end
  local place, node = self.found[value], {}
  if place then
    node.root, node.collection, node.key = place.root, place.collection, place.key
    node.parent = place.parent and self:node(place.parent)
    if program.has_function(value) then node.names = names_of(value) end
  else
    if has_methods(value) then node.class = self:path(self:class_of(value) --[[@as phub.once.path]]) end
    table.insert(self.new_tables, value)
  end
  table.insert(self.patch.nodes, node)
  self.numbers[value] = #self.patch.nodes
  return #self.patch.nodes
end

--- Raises for a value that is too large.
---@return phub.once.operand
function Writer:operand(value)
  if not IS_PLAIN[type(value)] and needs_node(self.found, value) then return self:node(value) end
  return assert(core.once_pack(value, "the step's changes"))
end

---@return phub.once.assignment
function Writer:assign(container, key, value)
  local assignment = { node = self:node(container), key = self:operand(key), value = self:operand(value) }
  table.insert(self.patch.assignments, assignment)
  return assignment
end

function Writer:fill(new)
  local plain = {}
  for key, value in next, new do
    if IS_PLAIN[type(key)] and IS_PLAIN[type(value)] then plain[key] = value else self:assign(new, key, value) end
  end
  local node = self.patch.nodes[self.numbers[new]]
  if not node.class then debug.setmetatable(plain, debug.getmetatable(new)) end
  node.new = assert(core.once_pack(plain, "the step's changes"))
end

---@param changes phub.once.change[]
---@param found phub.once.places
---@param find_class fun(class: table): phub.once.path?
---@return phub.once.patch?
local function write(changes, found, find_class)
  local patch = { nodes = {}, assignments = {} }
  local writer = setmetatable({ patch = patch, found = found, numbers = {}, new_tables = {}, find_class = find_class,
    paths = {} }, Writer)
  local resources = {}
  for _, change in ipairs(changes) do
    local container, place = change.container, found[change.container]
    if place and place.site and resources[container] == nil then resources[container] = is_resource(container) end
    if place and not resources[container] and writer:can_record(change.key, change.value) then
      local assignment, source = writer:assign(container, change.key, change.value), found[change.value]
      if not place.site and source and source.site then assignment.copy = pack(change.value) end
    end
  end
  for _, new in ipairs(writer.new_tables) do writer:fill(new) end
  return patch.assignments[1] and patch
end

--- Gives the outcome the patch for the changes since the snapshot. If the outcome then exceeds its limit, the patch has
--- only the state and the rows, since correct code may keep much in a variable that it does not use again.
---@param self phub.once.instance
---@param snapshot phub.once.snapshot
---@param outcome phub.once.outcome
---@param most_bytes? integer  by default max_message
---@return phub.error?  if that is too large as well
function patches.record(self, snapshot, outcome, most_bytes)
  local changes = snapshots.changes(snapshot)
  if not changes[1] then return nil end
  local function find_class(class) return classes.find(snapshot.fn, class, module_values.current(self)) end
  ---@return any  an error
  local function try(own, found)
    local ok, patch = pcall(write, own, found, find_class)
    outcome.patch = ok and patch or nil
    if not ok then return patch end
    local packed, err = core.once_pack(outcome, "the step's results and changes")
    local is_large = packed and most_bytes and #packed > most_bytes
    return is_large and core.error("too_large", "the step's results and changes are too large") or err
  end
  local err = try(places.of_changes(self, snapshot, changes))
  if err and err.code == "too_large" then err = try(changes, places.find(snapshot)) end
  if err then outcome.patch = nil end
  if err and err.code ~= "too_large" then error(err, 0) end
  return err
end

-- ---- Replaying

-- The index of a recorded variable in the closure of the replay, whose code may have changed. A variable that is gone
-- has been renamed if a new name is in its position.
---@param recorded string[]
---@return integer?
local function find_variable(fn, recorded, index)
  if not program.has_function(fn) then return nil end
  local names = names_of(fn)
  if names[index] == recorded[index] then return index end
  for other, name in ipairs(names) do
    if name == recorded[index] then return other end
  end
  for _, name in ipairs(recorded) do
    if name == names[index] then return nil end
  end
  return #names == #recorded and index or nil
end

---@param node phub.once.node  that stands for the container
local function get(node, container, key)
  if not node.names then return type(container) == "table" and rawget(container, key) or nil end
  local index = find_variable(container, node.names, key)
  return index and (select(2, debug.getupvalue(container, index)))
end

---@param node phub.once.node  that stands for the container
local function set(node, container, key, value, of_modules)
  if not node.names then return type(container) == "table" and rawset(container, key, value) end
  local index = find_variable(container, node.names, key)
  if index and not of_modules.variables[debug.upvalueid(container, index)] then
    debug.setupvalue(container, index, value)
  end
end

local function root_of(self, fn, node)
  if node.root == "step" then return fn end
  if node.root == "row" then return self.host.attach_row(self.state, node.collection, node.key) end
  return self.host.fields_of(self.state, self.module)
end

-- The value of each node, before any assignment. The state gets a table that changed code has not made yet.
---@param nodes phub.once.node[]
local function resolve(self, fn, nodes)
  local resolved, is_saved = {}, {}
  for number, node in ipairs(nodes) do
    local parent = node.parent and resolved[node.parent]
    if node.class then
      local class = resolved[node.class]
      resolved[number] = type(class) == "table" and setmetatable(core.once_unpack(node.new), class) or nil
    elseif node.new then
      resolved[number] = core.once_unpack(node.new)
    elseif node.root then
      resolved[number] = root_of(self, fn, node) or nil
      is_saved[number] = node.root ~= "step"
    elseif parent then
      is_saved[number] = is_saved[node.parent]
      local is_missing = is_saved[number] and type(parent) == "table" and rawget(parent, node.key) == nil
      if is_missing then rawset(parent, node.key, {}) end
      resolved[number] = get(nodes[node.parent], parent, node.key)
    end
  end
  return resolved
end

--- Repeats the changes of a recorded step. Those whose place a deploy has removed are left out.
---@param self phub.once.instance
---@param fn function  of the step
---@param patch phub.once.patch
function patches.apply(self, fn, patch)
  local resolved, of_modules = resolve(self, fn, patch.nodes), module_values.current(self)
  local function value_of(operand)
    if type(operand) == "string" then return (core.once_unpack(operand)), true end
    return resolved[operand], resolved[operand] ~= nil
  end
  for _, assignment in ipairs(patch.assignments) do
    local key, has_key = value_of(assignment.key)
    local value, has_value = value_of(assignment.value)
    if not has_value and assignment.copy then value, has_value = value_of(assignment.copy) end
    local number = assignment.node
    if has_key and has_value then set(patch.nodes[number], resolved[number], key, value, of_modules) end
  end
end

return patches
