-- Finds out whether a list's query has lost a condition because the user's token lacks a claim.
--
-- In Lua, `{ org = user.org }` without that claim is an empty table, which matches every tenant. Reading an absent claim
-- is no mistake in itself, as in `user.role == "admin"`. So the query runs again for each absent claim that it has read,
-- with a marker in that claim's place. A condition is lost if the marker arrives in it, and the real query lacks that
-- condition and has no other one instead.
--
-- These trials run with a claim that the user lacks, so their calls, HTTP requests and SQL reads are not performed.
-- They get the results of the real run.
--
-- A failed request loses a condition in the same way, as in `{ org = User(user.sub):org() }` during a failover. There
-- the marker takes the place of the request's result.
local core = require "phub.core"
local once = require "phub.app.once"
local query = require "phub.app.find.query"
local recording = require "phub.app.gateway.auth.recording"
local sorted_keys = require "phub.internal.sorted_keys"

local missing_claims = {}

local WRITTEN = {} -- stands for a table that the query has written itself. An empty one matches all rows on purpose

--- Of a list, only the first element counts, so that `ipairs` ends.
---@param name any
---@return boolean
local function is_probed(name) return type(name) == "string" or name == 1 end

-- The text survives `tonumber`, `lower` and `..`. The object stands for claims that hold others.
local TEXT_MARKER = "730519846271903"
local OBJECT_DEPTH = 16 -- finite, so that a loop over nested claims such as `act` ends
local object_markers = {} ---@type table<table, true>

---@param depth integer
---@return table
local function new_object_marker(depth)
  local inner = depth > 1 and new_object_marker(depth - 1) or nil
  local marker = setmetatable({}, { __index = function(_, name) return is_probed(name) and inner or nil end })
  object_markers[marker] = true
  query.mark_claims { marker } -- if a program keeps it in a cache, it must not pass for a range without bounds
  return marker
end

local MARKERS = { TEXT_MARKER, new_object_marker(OBJECT_DEPTH) }

---@param value any
---@return boolean
local function has_marker(value)
  if type(value) == "table" then return object_markers[value] == true end
  return value ~= nil and tostring(value):find(TEXT_MARKER, 1, true) ~= nil
end

--- The conditions of `where`, with each bound of a range as a condition of its own.
---@param where any
---@return table<string, any>
local function flatten(where)
  if has_marker(where) then return { [""] = where } end
  if type(where) ~= "table" then return {} end
  local conditions = { [""] = WRITTEN }
  for field, wanted in next, where do
    if type(wanted) == "table" and not has_marker(wanted) then
      conditions[tostring(field)] = WRITTEN
      for bound, value in next, wanted do conditions[("%s %s"):format(field, bound)] = value end
    else
      conditions[tostring(field)] = wanted
    end
  end
  return conditions
end

---@param real table<string, any>
---@param trial table<string, any>
---@return boolean
local function has_lost_condition(real, trial)
  for name, value in next, real do
    local is_bound = name:find(" ", 1, true) -- which may come from the clock, and differ between the runs
    local is_shared = value == WRITTEN or trial[name] == value or is_bound and trial[name] ~= nil
    if not is_shared then return false end -- the query has another branch for users without the claim
  end
  for name, value in next, trial do
    if real[name] == nil and has_marker(value) then return true end
  end
  return false
end

--- A copy of the claims that reports the reads of absent ones, and is plain data in messages and in JSON.
---@param claims table
---@param path string  of `claims` in the token
---@param on_absent fun(path: string): any  returns the value to use instead
---@return table
local function observed(claims, path, on_absent)
  local copy = {}
  for name, value in next, claims do
    copy[name] = type(value) == "table" and observed(value, path .. name .. ".", on_absent) or value
  end
  local function read(_, name)
    if is_probed(name) then return on_absent(path .. name) end
  end
  return setmetatable(copy, core.transparent { __index = read })
end

---@param context phub.once.context
---@param run fun(user: phub.gateway.user): any
---@param user phub.gateway.user
---@param on_absent fun(path: string): any
---@return any
local function run_observed(context, run, user, on_absent)
  local _ <close> = once.enter(context)
  local claims = observed(user, "", on_absent)
  query.mark_claims(claims)
  return run(claims)
end

--- Runs a list's query for a user. Raises if the real run does.
---@param run fun(user: phub.gateway.user): any  returns the query
---@param user phub.gateway.user
---@return any query
---@return string? claim  whose absence has removed a condition, as in "team.id"
---@return phub.error? failure  of a request, if that has removed a condition
function missing_claims.run(run, user)
  local outcomes = {} ---@type phub.gateway.outcomes
  local absent = {} ---@type table<string, true>
  local wanted = run_observed(recording.record(outcomes), run, user, function(path) absent[path] = true end)
  local failure = recording.failure(outcomes)
  local needs_trials = failure ~= nil or next(absent) ~= nil
  if type(wanted) ~= "table" or not needs_trials then return wanted end

  wanted = recording.copy(wanted) -- a trial may write its marker into the same tables
  local real = flatten(wanted.where)
  local function shows_lost_condition(context, on_absent)
    local ok, trial = pcall(run_observed, context, run, user, on_absent)
    return ok and type(trial) == "table" and has_lost_condition(real, flatten(trial.where))
  end
  for _, claim in ipairs(sorted_keys(absent)) do
    for _, marker in ipairs(MARKERS) do
      local function substitute(path) return path == claim and marker or nil end
      if shows_lost_condition(recording.replay(outcomes), substitute) then return wanted, claim end
    end
  end
  if not failure then return wanted end
  for _, marker in ipairs(MARKERS) do
    if shows_lost_condition(recording.replay(outcomes, marker), function() end) then return wanted, nil, failure end
  end
  return wanted
end

return missing_claims
