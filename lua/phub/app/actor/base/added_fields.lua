-- Decides what existing actors get when code adds a field to a type's `state`. A field that a state lacks may have been
-- cleared by a method. So phub fills it in only after a migration from a version that has never had it. Within one
-- version, it refuses the code, unless the type has no actors.
--
-- The record has a line "TYPE VERSION" for each state_version that has started, and "TYPE VERSION FIELD" for each field
-- that its `state` has ever had. So the first start of a version passes, and so does code that has run before.
-- "TYPE VERSION <HIGHER" says that the version has started after that higher one, and so is no rollback any more.
-- app/replaced_types.lua has further lines.
local ask = require "phub.peer.ask"
local core = require "phub.core"
local monitors = require "phub.peer.monitors"
local program = require "phub.internal.program"
local registry = require "phub.app.actor.base.registry"
local replaced_types = require "phub.app.replaced_types"

local added_fields = {
  --- Under --dev, this gets the fields that would be refused. Nothing is recorded while it is set.
  ---@type fun(def: phub.actor.declared_fields, fields: string[])?
  on_added = nil,
}

local PEERS_MS, POLL_MS = 2000, 10
local FIND_MS = 10000
local MAX_NAME = 255 -- bytes of a field that count
local ADDED = "actor type %s: this code adds %s to state, which only new actors get. For existing actors, either " ..
  "write defaults = { %s = ... }, or write state_version = %d and a migrate_state, which may do nothing"
local UNDECIDED = ". A type without actors needs neither, but the search for them has failed: %s"
local UNRECORDED = "the storage has no record of version %d of %s, as after a restore. So the field %s may have " ..
  "been cleared, and stays nil. If it is new, set it in migrate_state"
local UNAVAILABLE = "the fields of state cannot be %s, so a deploy that adds one may not be refused: %s"

local record ---@type phub.actor.field_record?
local known = {} ---@type phub.actor.field_lines
local is_stored = true -- the record has all of `known`
local is_new = true -- it was empty when this code started
local was_asked = {} ---@type table<string, true>  the lines of versions for which the peers have been asked
local monitor ---@type phub.ref?  tells nodes that connect about this code's versions

---@alias phub.actor.declared_fields
---| { name: string, state_version: integer, state_fields: string[], defaults: table? }
---| phub.actor.definition

---@param line string
local function add(line)
  if not known[line] then is_stored = false end
  known[line] = true
end

---@param def { name: string, state_version: integer }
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

--- The fields that the actors of this version may lack. The first start below the highest version is a rollback.
---@param def phub.actor.declared_fields
---@return string[]
local function additions(def)
  local added = {}
  if not known[rollback_line(def) or line_of(def)] then return added end
  for _, field in ipairs(def.state_fields) do
    local has_default = def.defaults ~= nil and def.defaults[field] ~= nil
    if not (has_default or known[line_of(def, field)]) then table.insert(added, field) end
  end
  return added
end

--- True if some type can start only without actors.
---@return boolean
function added_fields.exist()
  for _, def in ipairs(registry.all()) do
    if additions(def)[1] then return true end
  end
  return false
end

---@alias phub.actor.search fun(plan: phub.find.plan): phub.find.row[]?, phub.error?

---@type phub.actor.search
local function search_here(plan)
  if not pcall(core.check_wait) then return nil, core.error("invalid_argument", "the declaration cannot wait") end
  return require "phub.app.find".execute(plan, FIND_MS)
end

--- Has no rows also if no peer can tell.
---@type phub.actor.search
local function search_on_peers(plan)
  if not (core.node_started() and pcall(core.check_wait)) then return {} end
  local answers = ask.some(core.node_list(), { "find", plan, PEERS_MS }, PEERS_MS)
  return select(2, next(answers)) or {}
end

--- Why the type must not start.
---@param def phub.actor.declared_fields
---@param search? phub.actor.search  by default in the running hub
---@return string?
function added_fields.refusal(def, search)
  local added = additions(def)
  if not added[1] then return nil end
  if added_fields.on_added then return added_fields.on_added(def, added) end
  local plan = assert(require "phub.app.find.query".plan(def.name, { select = {}, limit = 1 }))
  local rows, err = (search or search_here)(plan)
  if rows and not rows[1] then return nil end
  local refusal = ADDED:format(def.name, table.concat(added, ", "), added[1], def.state_version + 1)
  return err and refusal .. UNDECIDED:format(err.message) or refusal
end

---@param search? phub.actor.search  by default in the running hub
---@return string?  with the place of the type
function added_fields.first_refusal(search)
  for _, def in ipairs(registry.all()) do
    local refusal = added_fields.refusal(def, search)
    if refusal then return def.place .. refusal end
  end
end

--- The refusal that is certain before the hub starts, so that such code does not join the running nodes.
---@return string?
function added_fields.early_refusal() return added_fields.first_refusal(search_on_peers) end

ask.handle("state_fields", function() return known end)

--- A node's directory lacks the deploys that were made before it existed, or while the node was down.
---@return boolean has_asked
local function add_lines_of_peers()
  if not (core.node_started() and pcall(core.check_wait)) then return false end
  local deadline = core.now() + PEERS_MS
  while core.node_joins() and core.now() < deadline do core.sleep(POLL_MS) end
  for _, lines in pairs((ask.some(core.node_list(), { "state_fields" }, PEERS_MS))) do
    for line in pairs(lines) do add(line) end
  end
  return true
end

--- Reads the record. Without one, all code passes.
---@param given? phub.actor.field_record
function added_fields.read(given)
  record, known, is_new = nil, {}, true
  was_asked = {}
  if not given then return end
  local lines, problem = given.read()
  if not lines then
    core.log("warn", UNAVAILABLE:format("read", tostring(problem)))
    return
  end
  record, known, is_stored = given, lines, true
  local may_lack_lines = given.is_local and (not next(known) or added_fields.exist())
  if may_lack_lines then add_lines_of_peers() end
  is_new = not next(known)
end

--- For `phub check`, which has no storage.
---@param lines phub.actor.field_lines  of a running node
function added_fields.assume(lines) known = lines end

local function write()
  if is_stored or not record then return end
  is_stored = true
  local is_written, problem = record.write(known)
  if not is_written then core.log("warn", UNAVAILABLE:format("recorded", tostring(problem))) end
end

--- Waits for the peers, once, if this node has missed that version.
---@param def phub.actor.definition
---@param version integer
---@return boolean
local function is_recorded(def, version)
  local line = line_of { name = def.name, state_version = version }
  if not (known[line] or was_asked[line]) and add_lines_of_peers() then
    was_asked[line] = true
    write()
  end
  return known[line] == true
end

--- True if this version or an earlier one has had the field, so that a method may have cleared it.
---@param def phub.actor.definition
---@param version integer
---@param field string
---@return boolean
local function has_had(def, version, field)
  local wanted = line_of(def, field):match "%S*$"
  for line in core.unordered_next, known do
    local name, number, recorded = line:match "^(%S+) (%d+) (%S*)$"
    if name == def.name and recorded == wanted and tonumber(number) <= version then return true end
  end
  return false
end

--- After a migration: gives the state each field that has arrived since its version, and is still nil.
---@param def phub.actor.definition
---@param state any
---@param version integer  from which it was migrated
function added_fields.fill(def, state, version)
  if type(state) ~= "table" then return end
  for _, field in ipairs(def.state_fields) do
    local has_default = def.defaults ~= nil and def.defaults[field] ~= nil
    local is_lacking = rawget(state, field) == nil and not has_default
    if is_lacking and not is_recorded(def, version) then
      program.advise(program.place_of(def.migrate_state), UNRECORDED, version, def.name, field)
    elseif is_lacking and not has_had(def, version, field) then
      rawset(state, field, (core.copy(def.state[field])))
    end
  end
end

ask.handle("type_record", function() return { lines = known, is_new = is_new } end)

ask.handle("add_to_type_record", function(_, lines)
  for _, line in ipairs(lines) do add(line) end
  write()
  return true
end)

--- The record's lines for the types whose state_version is above 1.
--- A node that never runs such a version may still have to migrate its states.
---@return string[]
local function lines_of_later_versions()
  local lines = {}
  for _, def in ipairs(registry.all()) do
    if def.state_version > 1 then
      table.insert(lines, line_of(def))
      for _, field in ipairs(def.state_fields) do table.insert(lines, line_of(def, field)) end
    end
  end
  return lines
end

--- Adds those lines to the other directories now, because this node may be down when one of them needs them.
local function tell_peers()
  if monitor then monitors.remove(monitor) end
  local lines = lines_of_later_versions()
  if not (record and record.is_local and lines[1]) then return end
  local function tell(nodes) ask.some(nodes, { "add_to_type_record", lines }, PEERS_MS) end
  monitor = monitors.add(function(event, node)
    if event == "nodeup" then core.spawn(function() tell { node } end) end
  end)
  if core.node_started() then core.spawn(function() tell(core.node_list()) end) end
end

--- Adds the declared types to the record, once they have passed.
function added_fields.store()
  if added_fields.on_added then return end
  local declared = {}
  for _, def in ipairs(registry.all()) do declared[def.name] = true end
  for _, line in ipairs(replaced_types.lines_of_start(known, declared)) do add(line) end
  for _, def in ipairs(registry.all()) do
    add(line_of(def))
    add(rollback_line(def) or line_of(def))
    for _, field in ipairs(def.state_fields) do add(line_of(def, field)) end
  end
  write()
  tell_peers()
end

return added_fields
