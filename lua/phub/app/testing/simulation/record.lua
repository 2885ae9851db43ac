-- What has happened in a run, for the rules and for drawing further steps.
local core = require "phub.core"
local json = require "phub.json"
local scripts = require "phub.app.testing.simulation.scripts"

---@class phub.simulation.lost_reference  to a reply that was missing when the step began
---@field reply_of integer
---@field path string
---@field container table  holds the reference in the script
---@field key any
---@field value string  which has replaced it
---@field is_misfit boolean  the request has succeeded, and its reply lacks a field

---@class phub.simulation.record
---@field write_count integer  of all methods but readers
---@field outcomes table<string, table<string, true>>  "ok" or a refusal, by TYPE.METHOD
---@field touched table<string, boolean>  by actor id: whether a method has succeeded there
---@field names table<string, string[]>  of those actors, by type
---@field admitted table<string, string[]>  by actor id: a user for each call that `allow` has admitted
---@field calls table[]  the successful ones, as `at_rest` gets them
---@field answered { step: phub.simulation.step, status: integer }[]
---@field replies table<string, any>  the scalars of replies, by the step's id and the path
---@field values { value: any, reply_of: integer, path: string, name: string }[]  the same in order
---@field first_reply table<any, table>  the first of those with each value
---@field statuses table<integer, integer>  by the step's id
---@field verdicts table<integer, string>  "ok", "forbidden" or the body of a refusal, by the step's id
---@field states table<string, table>  the latest small state, by actor id
---@field saved table<string, table<string, string>>  the latest state, packed, by type and name
---@field methods { type: string, name: string }[]  the actor of each method that a call or a cast has run
---@field results table<integer, any>  of the successful requests, by the step's id
---@field lost phub.simulation.lost_reference[]
local Record = {}
Record.__index = Record

local UNKNOWN = "unknown"
local MAX_STATE_BYTES = 4096 -- of a state that guides the search
local VERDICTS = { [200] = "ok", [403] = "forbidden" }

---@return phub.simulation.record
function Record.new()
  return setmetatable({ write_count = 0, outcomes = {}, touched = {}, names = {}, admitted = {}, calls = {},
    answered = {}, replies = {}, values = {}, first_reply = {}, statuses = {}, verdicts = {}, states = {},
    saved = {}, methods = {}, results = {}, lost = {} }, Record)
end

local function entry(map, key)
  map[key] = map[key] or {}
  return map[key]
end

---@param type_name string
---@param name string
---@param method string  TYPE.METHOD
---@param outcome string
---@param kind phub.actor.call_kind
function Record:add_method(type_name, name, method, outcome, kind)
  entry(self.outcomes, method)[outcome] = true
  if kind == "read" then return end
  if kind == "call" or kind == "cast" then table.insert(self.methods, { type = type_name, name = name }) end
  local id = type_name .. ":" .. name
  if outcome == "ok" and not self.touched[id] then table.insert(entry(self.names, type_name), name) end
  self.touched[id] = self.touched[id] or outcome == "ok"
  self.write_count = self.write_count + 1
end

---@param type_name string
---@param name string
---@param packed string
function Record:add_state(type_name, name, packed)
  entry(self.saved, type_name)[name] = packed
  if #packed <= MAX_STATE_BYTES then self.states[type_name .. ":" .. name] = select(2, core.state_value(packed)) end
end

--- Fills in the states as last saved, which may be uncommitted.
---@param actors table<string, table<string, table>>  has a table for each type
function Record:copy_states(actors)
  for type_name, states in pairs(self.saved) do
    for name, packed in pairs(states) do
      if self.touched[type_name .. ":" .. name] then actors[type_name][name] = select(2, core.state_value(packed)) end
    end
  end
end

---@param step phub.simulation.step  resolved
---@param status integer
---@param text? string  the body
function Record:add_reply(step, status, text)
  local is_call = step[1] == "call" or step[1] == "private"
  local result = nil
  if text then result = json.decode(text) end
  self.statuses[step.id] = status
  self.verdicts[step.id] = VERDICTS[status] or text or ""
  if is_call then
    table.insert(self.answered, { step = step, status = status })
    local outcomes = entry(self.outcomes, step.type .. "." .. step.method)
    if status == 400 then outcomes["invalid arguments"] = true end
    if status == 403 then outcomes.forbidden = true end
  end
  if status ~= 200 then return end
  self.results[step.id] = result
  if is_call then
    table.insert(entry(self.admitted, step.type .. ":" .. step.name), step.user)
    table.insert(self.calls,
      { type = step.type, name = step.name, method = step.method, args = step.args, user = step.user, result = result })
  end
  scripts.each_scalar(result, function(value, path)
    self.replies[step.id .. path] = value
    table.insert(self.values, { value = value, reply_of = step.id, path = path, name = step.name })
    self.first_reply[value] = self.first_reply[value] or self.values[#self.values]
  end)
end

--- False if the path only leads past the end of a list, which a correction may have shortened.
local function lacks_field(result, path)
  for name in path:gmatch "[^.]+" do
    local index = math.tointeger(tonumber(name))
    if type(result) ~= "table" then return true end
    result = result[name] or result[index]
    if result == nil then return index == nil end
  end
  return true
end

local function look_up(self, reference, container, key)
  local id, path = reference.reply_of, reference.path
  local value = self.replies[id .. path]
  if value then return value end
  local is_misfit = self.statuses[id] == 200 and lacks_field(self.results[id], path)
  table.insert(self.lost,
    { reply_of = id, path = path, container = container, key = key, value = UNKNOWN, is_misfit = is_misfit })
  return UNKNOWN
end

--- A copy in which references are replaced. Scripts need those, since random ids change as they shrink.
---@param value any
---@param container? table  that has the value
---@param key? any
---@return any
function Record:resolve(value, container, key)
  if type(value) ~= "table" then return value end
  if value.reply_of and value.path then return look_up(self, value, container, key) end
  if value.actor_of and value.number then
    local names = self.names[value.actor_of] or { UNKNOWN }
    return names[math.min(value.number, #names)] -- the last one stands in, so that earlier ones can be shrunk away
  end
  local copy = {}
  for _, name in ipairs(scripts.keys_of(value)) do copy[name] = self:resolve(value[name], value, name) end
  return copy
end

return Record
