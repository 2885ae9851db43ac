-- Refuses code that adds a field to a type's `state` without saying what existing actors get. phub cannot fill the field
-- in by itself, because a method may have cleared it.
--
-- The record has a line "TYPE VERSION" for each state_version that has started, and "TYPE VERSION FIELD" for each field
-- that its `state` has ever had. So the first start of a version passes, and so does code that has run before.
-- "TYPE VERSION <HIGHER" says that the version has started after that higher one, and so is no rollback any more.
-- app/replaced_types.lua has further lines.
local ask = require "phub.peer.ask"
local core = require "phub.core"
local registry = require "phub.app.actor.base.registry"
local replaced_types = require "phub.app.replaced_types"

local added_fields = {}

local PEERS_MS, POLL_MS = 2000, 10
local MAX_NAME = 255 -- bytes of a field that count
local ADDED = "actor type %s: this code adds %s to state, which only new actors get. For existing actors, either " ..
  "write defaults = { %s = ... }, or write state_version = %d and set the field in migrate_state"
local UNAVAILABLE = "the fields of state cannot be %s, so a deploy that adds one may not be refused: %s"

local record ---@type phub.actor.field_record?
local known = {} ---@type phub.actor.field_lines
local is_stored = true -- the record has all of `known`
local is_new = true -- it was empty when this code started

---@alias phub.actor.declared_fields
---| { name: string, state_version: integer, state_fields: string[], defaults: table? }
---| phub.actor.definition

---@param line string
local function add(line)
  if not known[line] then is_stored = false end
  known[line] = true
end

---@param def phub.actor.declared_fields
---@param field? string
---@return string
local function line_of(def, field)
  local line = ("%s %d"):format(def.name, def.state_version)
  if not field then return line end
  local escaped = field:gsub("[^0-9A-Za-z_]", function(byte) return ("%%%02X"):format(byte:byte()) end)
  return line .. " " .. escaped:sub(1, MAX_NAME)
end

---@param def phub.actor.declared_fields
---@return integer  0 if the type has never started
local function highest_version(def)
  local highest = 0
  for line in core.unordered_next, known do
    local name, version = line:match "^(%S+) (%d+)$"
    if name == def.name then highest = math.max(highest, math.tointeger(tonumber(version)) or 0) end
  end
  return highest
end

---@param def phub.actor.declared_fields
---@return string?  nil unless a higher version has started
local function rollback_line(def)
  local highest = highest_version(def)
  return def.state_version < highest and ("%s <%d"):format(line_of(def), highest) or nil
end

--- Why the type must not start. The first start below the highest version is a rollback.
---@param def phub.actor.declared_fields
---@return string?
function added_fields.refusal(def)
  if not known[rollback_line(def) or line_of(def)] then return nil end
  local added = {}
  for _, field in ipairs(def.state_fields) do
    local has_default = def.defaults ~= nil and def.defaults[field] ~= nil
    if not (has_default or known[line_of(def, field)]) then table.insert(added, field) end
  end
  if not added[1] then return nil end
  return ADDED:format(def.name, table.concat(added, ", "), added[1], def.state_version + 1)
end

---@return string?  with the place of the type
local function first_refusal()
  for _, def in ipairs(registry.all()) do
    local refusal = added_fields.refusal(def)
    if refusal then return def.place .. refusal end
  end
end

ask.handle("state_fields", function() return known end)

--- A node's directory lacks the deploys that were made before it existed, or while the node was down.
local function add_lines_of_peers()
  if not (core.node_started() and pcall(core.check_wait)) then return end
  local deadline = core.now() + PEERS_MS
  while core.node_joins() and core.now() < deadline do core.sleep(POLL_MS) end
  for _, lines in pairs((ask.some(core.node_list(), { "state_fields" }, PEERS_MS))) do
    for line in pairs(lines) do add(line) end
  end
end

--- Reads the record. Without one, all code passes.
---@param given? phub.actor.field_record
---@return string? refusal  with the place of the type
function added_fields.check(given)
  record, known, is_new = nil, {}, true
  if not given then return nil end
  local lines, problem = given.read()
  if not lines then
    core.log("warn", UNAVAILABLE:format("read", tostring(problem)))
    return nil
  end
  record, known, is_stored = given, lines, true
  local may_lack_lines = given.is_local and (not next(known) or first_refusal())
  if may_lack_lines then add_lines_of_peers() end
  is_new = not next(known)
  return first_refusal()
end

local function write()
  if is_stored or not record then return end
  is_stored = true
  local is_written, problem = record.write(known)
  if not is_written then core.log("warn", UNAVAILABLE:format("recorded", tostring(problem))) end
end

ask.handle("type_record", function() return { lines = known, is_new = is_new } end)

ask.handle("add_to_type_record", function(_, lines)
  for _, line in ipairs(lines) do add(line) end
  write()
  return true
end)

--- Adds the declared types to the record, once they have passed.
function added_fields.store()
  local declared = {}
  for _, def in ipairs(registry.all()) do declared[def.name] = true end
  for _, line in ipairs(replaced_types.lines_of_start(known, declared)) do add(line) end
  for _, def in ipairs(registry.all()) do
    add(line_of(def))
    add(rollback_line(def) or line_of(def))
    for _, field in ipairs(def.state_fields) do add(line_of(def, field)) end
  end
  write()
end

return added_fields
