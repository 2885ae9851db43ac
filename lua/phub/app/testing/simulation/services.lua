-- The outside world of a run: an HTTP service that acts once for each idempotency key, and the application's database.
local problems = require "phub.app.testing.simulation.problems"

---@class phub.simulation.services
---@field rules phub.simulation.rules
---@field report fun(failure: string)  for a function of the rules that raises
---@field faults string[]  of the next requests
---@field requests phub.testing.request[]  that were performed
---@field answers table<any, phub.testing.response|false>  by key
---@field invented? "http"|"sql"  the rules lack this function, and the application has got an empty answer
local Services = {}
Services.__index = Services

local USUAL_MS, SLOW_MS = 50, 8000

---@param rules phub.simulation.rules
---@param report fun(failure: string)
---@return phub.simulation.services
function Services.new(rules, report)
  return setmetatable({ rules = rules, report = report, faults = {}, requests = {}, answers = {} }, Services)
end

---@private
function Services:ask_rule(name, ...)
  if not self.rules[name] then return nil end
  local failure, answer, detail = problems.try(name, self.rules[name], ...)
  if failure then self.report(failure) end
  return answer, detail
end

---@param request phub.testing.request
---@return phub.testing.response?
function Services:http(request)
  local fault = table.remove(self.faults, 1)
  if fault == "unreachable" then return { unsent = true } end
  if fault == "503" then return { status = 503, body = "<html>Service Unavailable</html>", delay = USUAL_MS } end
  local given_key = request.headers["idempotency-key"]
  local key = given_key and request.url .. " " .. given_key or request
  if self.answers[key] == nil then
    table.insert(self.requests, request)
    self.answers[key] = self:ask_rule("http", request) or false
  end
  if fault == "reply lost" then return nil end
  if not self.answers[key] then self.invented = "http" end
  local healthy = self.answers[key] or { body = "{}" }
  if type(healthy) ~= "table" then return healthy end -- the cluster explains the mistake
  local answer = { delay = USUAL_MS } ---@type table<string, any>
  for name, value in pairs(healthy) do answer[name] = value end
  if fault == "slow" then answer.delay = answer.delay + SLOW_MS end
  return answer
end

---@param text string
---@param parameters any[]
function Services:sql(text, parameters)
  if not self.rules.sql then self.invented = "sql" end
  return self:ask_rule("sql", text, parameters)
end

return Services
