-- Records the calls to actors, HTTP requests and SQL reads of one run of a function, and answers those of later runs.
--
-- The nth request of a kind gets the outcome of the recorded run's nth request of that kind, whatever its arguments are.
local core = require "phub.core"
local query = require "phub.app.find.query"

local recording = {}

local MAX_SUBSTITUTES = 16 -- in one run, so that a loop which ends at a failure still ends

--- A deep copy, which no later run can change. Claims keep their identity, by which a query recognises them.
---@generic T
---@param value T
---@param copies? table<table, table>
---@return T
function recording.copy(value, copies)
  if type(value) ~= "table" or query.is_claim(value) then return value end
  copies = copies or {}
  if copies[value] then return copies[value] end
  local copy = {}
  copies[value] = copy
  for key, field in next, value do copy[key] = recording.copy(field, copies) end
  return setmetatable(copy, debug.getmetatable(value))
end

---@alias phub.gateway.outcomes table<string, { result: any, err: phub.error? }[]>  by kind of request

---@param requests phub.once.requests
---@return phub.once.context
local function new_context(requests)
  local function guard(send, def, spec, message, options)
    return requests(("call %s %s"):format(spec.id, message[1]), send, def, spec, message, options)
  end
  return { kind = "sender", guard = guard, requests = requests }
end

--- A context that performs each request, and adds its outcome to `outcomes`.
---@param outcomes phub.gateway.outcomes
---@return phub.once.context
function recording.record(outcomes)
  return new_context(function(kind, perform, ...)
    local outcome = {}
    outcomes[kind] = outcomes[kind] or {}
    table.insert(outcomes[kind], outcome) -- now, because the calls of actor.all end in any order
    local result, err = perform(...)
    outcome.result = recording.copy(result)
    outcome.err = err
    return result, err
  end)
end

--- A refusal is an answer, and no failure.
---@param outcome { err: phub.error? }
---@return boolean
local function has_failed(outcome) return outcome.err ~= nil and outcome.err.code ~= "refused" end

--- The error of one of the requests that have failed.
---@param outcomes phub.gateway.outcomes
---@return phub.error?
function recording.failure(outcomes)
  for _, of_kind in next, outcomes do
    for _, outcome in ipairs(of_kind) do
      if has_failed(outcome) then return outcome.err end
    end
  end
end

--- A context for one run, which performs no request.
---@param outcomes phub.gateway.outcomes
---@param substitute? any  the result of the requests that have failed in the recorded run, or that it has not made
---@return phub.once.context
function recording.replay(outcomes, substitute)
  local counts = {} ---@type table<string, integer>
  local substitutes_left = substitute and MAX_SUBSTITUTES or 0
  return new_context(function(kind)
    counts[kind] = (counts[kind] or 0) + 1
    local outcome = outcomes[kind] and outcomes[kind][counts[kind]]
    local lacks_answer = not outcome or has_failed(outcome)
    if lacks_answer and substitutes_left > 0 then
      substitutes_left = substitutes_left - 1
      return substitute
    end
    if not outcome then return nil, core.error("not_found", "the recorded run has not made this request") end
    return recording.copy(outcome.result), outcome.err
  end)
end

return recording
