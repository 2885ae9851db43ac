-- Checks the stored data of an actor against its type: the state with its migration and view, and the rows.
local actor_states = require "phub.app.actor.state.states"
local causes = require "phub.app.command.check.causes"
local core = require "phub.core"
local effects = require "phub.app.command.check.effects"
local json = require "phub.json"
local once = require "phub.app.once"
local program = require "phub.internal.program"
local refusals = require "phub.app.command.check.refusals"
local sandbox = require "phub.app.command.check.sandbox"
local sources = require "phub.app.command.check.sources"
local transactions = require "phub.app.rows.transaction"

local states = {}

---@class phub.check.failure
---@field raised any
---@field place? string

local next = core.unordered_next
local NONE = {}

---@param raised any
---@return phub.check.failure
local function capture(raised)
  return { raised = raised, place = causes.place_of(raised) or sources.place_in(program.place()) }
end

--- After a refusal, the program has not run as it will in production. So that is a failure in any case.
---@param fn function
---@return boolean ok
---@return any  the result, or a phub.check.failure
local function attempt(fn, ...)
  local ok, result, refusal = refusals.watch(fn, capture, ...)
  if not refusal then return ok, result end
  return false, { raised = refusal, place = not ok and result.place or nil }
end

---@param def phub.actor.definition
---@param option "migrate_state"|"migrate_row"|"view"
---@param failure phub.check.failure
---@param advice string
---@return phub.check.finding
local function failing(def, option, failure, advice)
  local finding = {
    severity = "error", kind = option, type = def.name, detail = failure.raised, advice = advice,
    place = failure.place or sources.place_in(program.place_of(def[option])) or def.place,
    text = ("%s fails: %s"):format(option, causes.of_error(failure.raised)),
  }
  if failure.raised == sandbox.NO_REQUESTS then
    finding.severity = "unchecked"
    finding.text = option .. " makes a request"
    finding.advice = "Try the deploy in testing.cluster, with the options from and http."
  elseif failure.raised == effects.REFUSED then
    finding.severity = "unchecked"
    finding.text = option .. " offloads a function, starts an OS process, changes a file or uses a socket"
    finding.advice = "Try the deploy on a restored backup."
  end
  return finding
end

-- ---- States

--- Why the type cannot use any state of this version.
---@param def phub.actor.definition
---@param version integer
---@return phub.check.finding?
function states.check_version(def, version)
  if version > def.state_version then
    return {
      severity = "error", kind = "newer_state", type = def.name, place = def.place,
      text = ("states have version %d, and the code has version %d"):format(version, def.state_version),
      advice = ("To roll back, write state_version = %d, and a migrate_state that converts version %d back.")
        :format(version + 1, version),
    }
  elseif version < def.state_version and not def.migrate_state then
    return {
      severity = "error", kind = "migrate_state", type = def.name, place = def.place,
      text = ("states have version %d, and the type has no migrate_state"):format(version),
      advice = "Write migrate_state = function(saved, from_version) ... end.",
    }
  end
end

local function migrate(def, name, saved)
  local state = actor_states.migrate(def, name, saved.state, saved.version)
  local _, err = core.once_pack(state, "state")
  if err then error(err, 0) end
  return state
end

--- `self` as a method would get it.
---@param def phub.actor.definition
---@param name string
---@param saved { state: any, version: integer }
---@return table? state
---@return phub.check.finding?
function states.load(def, name, saved)
  if type(saved.state) ~= "table" then
    return nil, { severity = "error", kind = "bad_state", type = def.name, place = def.place,
      text = "states are no tables", advice = "Replace each with phub state set." }
  end
  if saved.version == def.state_version then return actor_states.adopt(def, saved.state) end
  local finding = states.check_version(def, saved.version)
  if finding then return nil, finding end
  local ok, result = attempt(migrate, def, name, saved)
  if ok then return result end
  return nil, failing(def, "migrate_state", result, "Handle such states in migrate_state. Their actors cannot start.")
end

local function check_defaults(found, def, id, stored)
  for field in next, def.defaults or NONE do
    if stored[field] == nil then
      found:add(id, {
        severity = "note", kind = "default_not_stored", type = def.name, place = def.place,
        text = ("states do not store the default of %s yet"):format(field),
        advice = ("They get it even if a method has cleared the field with nil. To keep finds by the field fast, " ..
          "run phub state migrate %s after the deploy."):format(def.name),
      })
    end
  end
end

local function check_fields(found, def, id, state)
  for field in next, def.state do
    if rawget(state, field) == nil then
      found:add(id, {
        severity = "warning", kind = "missing_field", type = def.name, place = def.place,
        text = ("states lack the field %s, which only new actors get"):format(field),
        advice = ("If the field is new, write defaults = { %s = ... } or raise state_version, or no node " ..
          "starts. A higher version fills it in, but not in the data of a backup, unless migrate_state sets it. " ..
          "If methods have set it to nil, a default would bring it back: then store false instead, also in " ..
          "migrate_state."):format(field),
      })
    end
  end
  for name, method in next, def.methods do
    if rawget(state, name) ~= nil then
      found:add(id, {
        severity = "warning", kind = "hidden_method", type = def.name, place = program.place_of(method),
        text = ("states have a field %s, which hides the method self:%s()"):format(name, name),
        advice = "Rename the method, or remove the field in migrate_state.",
      })
    end
  end
end

-- ---- Views

local function render(def, state, user)
  local _, err = json.encode((def.view(state, user)))
  if err then error(err, 0) end
end

-- A view gets no user, as for a backend. One that needs a user gets a made-up one, whose failure proves nothing.
local function check_view(found, def, id, name, state)
  found:tally "views"
  local _ <close> = once.enter { kind = "sender", guard = function(send, ...)
    found:add(nil, {
      severity = "warning", kind = "raising_line", type = def.name, place = program.place() or def.place,
      text = "a view that calls an actor fails in a watch",
      advice = "Watch both actors, or let the other one cast its changes to this one.",
    })
    return send(...)
  end }
  local ok, failure = attempt(render, def, state)
  if ok then return end
  local works_for_user, user_failure = attempt(render, def, state, { sub = name })
  if works_for_user then return end
  local finding = failing(def, "view", user_failure, "Handle such states in the view.")
  if core.text(failure.raised) ~= core.text(user_failure.raised) then
    finding.severity = "unchecked"
    finding.text = "for a made-up user, " .. finding.text
    finding.advice = "Let the view accept nil as its user, or request it in testing.cluster with the option from."
  end
  found:add(id, finding)
end

---@param found phub.check.findings
---@param def phub.actor.definition
---@param id string
---@param name string
---@param saved { state: any, version: integer }
---@return table? state  as a method would get it
function states.check(found, def, id, name, saved)
  if type(saved.state) == "table" then check_defaults(found, def, id, saved.state) end
  local state, finding = states.load(def, name, saved)
  if finding then return found:add(id, finding) end
  check_fields(found, def, id, state)
  if def.view then check_view(found, def, id, name, state) end
  return state
end

-- ---- Rows

---@param found phub.check.findings
---@param def phub.actor.definition
---@param id string
---@param collection string
---@param record phub.rows.record
function states.check_row(found, def, id, collection, record)
  if not (def.rows and def.rows[collection]) then
    return found:add(id, {
      severity = "warning", kind = "missing_collection", type = def.name, place = def.place,
      text = ("rows are in the collection %s, which is not declared"):format(collection),
      advice = ("Keep rows = { %s = {} } until a method has cleared the collection."):format(collection),
    })
  end
  local needs_migration = def.migrate_row and record[1] < def.state_version
  if not needs_migration then return end
  local ok, failure = attempt(transactions.decode, def, collection, record)
  if not ok then found:add(id, failing(def, "migrate_row", failure, "Handle such rows in migrate_row.")) end
end

return states
