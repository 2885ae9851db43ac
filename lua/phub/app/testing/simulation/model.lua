-- What the runs so far have shown about the application.
local arguments = require "phub.app.testing.simulation.arguments"
local Pairing = require "phub.app.testing.simulation.pairing"
local Phases = require "phub.app.testing.simulation.phases"

---@class phub.simulation.model
---@field survey phub.simulation.survey
---@field runs integer
---@field outcomes table<string, table<string, true>>  by TYPE.METHOD
---@field functions table<string, true>  the places of those that have run
---@field admits_users table<string, true>  the methods, as TYPE.METHOD, that users have reached in the first runs
---@field accepted table<string, { has_user: boolean?, [integer]: any }>  arguments, by TYPE.METHOD.PARAMETER
---@field is_word table<string, true>  the source's literals
---@field is_fixed table<any, true>  those, and the edge values: no random ids
---@field phases phub.simulation.phases
---@field pairing phub.simulation.pairing
---@field has_requests? boolean
---@field has_success? boolean  of a call that writes, or of any call if none does
---@field has_rested? boolean
---@field invented? string
local Model = {}
Model.__index = Model

Model.FIRST_RUNS = 10 -- these only explore

---@param survey phub.simulation.survey
---@return phub.simulation.model
function Model.new(survey)
  local is_word = {}
  for _, word in ipairs(survey.words) do is_word[word] = true end
  local is_fixed = setmetatable({}, { __index = function(_, key) return is_word[key] or arguments.IS_EDGE[key] end })
  return setmetatable({ survey = survey, runs = 0, outcomes = {}, functions = {}, admits_users = {}, accepted = {},
    is_word = is_word, is_fixed = is_fixed, phases = Phases.new(is_word), pairing = Pairing.new() }, Model)
end

local function contains(list, value)
  for _, other in ipairs(list) do
    if other == value then return true end
  end
  return false
end

local function note_arguments(self, step, users)
  arguments.each(step, function(value, field)
    if arguments.IS_EDGE[value] or type(value) == "boolean" then return end
    local key = arguments.key_of(step, field)
    local accepted = self.accepted[key] or {}
    self.accepted[key] = accepted
    if not contains(accepted, value) then table.insert(accepted, value) end
    if contains(users, value) then accepted.has_user = true end
  end)
end

local function note_calls(self, run)
  local drawn = {}
  for _, step in ipairs(run.script.steps) do drawn[step.id or 0] = step end
  for _, answer in ipairs(run.record.answered) do
    local step = drawn[answer.step.id]
    local is_admitted = step.user and answer.status ~= 403
    if is_admitted and self.runs <= Model.FIRST_RUNS then self.admits_users[step.type .. "." .. step.method] = true end
    if answer.status == 200 then note_arguments(self, step, run.rules.users) end
  end
end

local function has_success(self, run)
  local writes = {}
  for _, action in ipairs(self.survey.actions) do
    if action.writes then writes[action.type .. "." .. action.method] = true end
  end
  for _, call in ipairs(run.record.calls) do
    if writes[call.type .. "." .. call.method] or not next(writes) then return true end
  end
  return false
end

---@param run phub.simulation.run  finished
function Model:learn(run)
  self.runs = self.runs + 1
  self.has_requests = self.has_requests or run.services.requests[1] ~= nil
  self.has_rested = self.has_rested or run.actors ~= nil or not run.rules.at_rest
  self.has_success = self.has_success or has_success(self, run)
  self.invented = self.invented or run.services.invented
  for place in pairs(run.functions) do self.functions[place] = true end
  for method, outcomes in pairs(run.record.outcomes) do
    self.outcomes[method] = self.outcomes[method] or {}
    for outcome in pairs(outcomes) do self.outcomes[method][outcome] = true end
  end
  note_calls(self, run)
end

--- Methods for users rely on actor.caller(), so a backend calls only what `allow` seems to deny to all users.
---@param action phub.simulation.action
---@return boolean
function Model:is_for_backend(action)
  if action.kind == "list" or next(action.admitted) then return false end
  if action.has_allow and action.uses_caller then return false end
  if not action.has_changing_access then return true end
  if not action.writes then return false end
  for _, other in ipairs(self.survey.actions) do
    local may_grant_access = other.writes and next(other.admitted) ~= nil
    if may_grant_access then
      return self.runs >= Model.FIRST_RUNS and not self.admits_users[action.type .. "." .. action.method]
    end
  end
  return true
end

return Model
