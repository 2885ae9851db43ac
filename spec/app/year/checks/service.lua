-- The outside world. Each effect has a name that begins with its event's number, and must come with a single key.
local edited_tasks = require "spec.app.support.edited_tasks"

---@class year.effect
---@field key string
---@field at number  of the first attempt
---@field attempts integer
---@field is_done? boolean

---@class year.service
---@field life year.life
---@field effects table<string, year.effect>
---@field names table<string, string>  by key
---@field forbidden table<string, string>  why an effect must not happen any more
---@field first_event integer  earlier events may repeat their effects, after a restore
---@field routes table<string, fun(request: phub.testing.request): phub.testing.response>  other services, by host
---@field job_effects table<string, table[]>  those of edited tasks, by job
local Service = {}
Service.__index = Service

---@param life year.life
---@return year.service
function Service.new(life)
  local answer_job, job_effects = edited_tasks.service(function() return life.site.FIRST_TIME + life.site:now() end)
  return setmetatable({
    life = life, effects = {}, names = {}, forbidden = {}, first_event = 0,
    routes = { ["effects.test"] = answer_job }, job_effects = job_effects,
  }, Service)
end

function Service:has_done(name) return self.effects[name] and self.effects[name].is_done end

---@param request phub.testing.request
---@return phub.testing.response?
function Service:answer(request)
  local route = self.routes[request.url:match "//([^/]*)"]
  if route then return route(request) end
  local name, key = request.json.name, request.headers["idempotency-key"]
  if not key then self.life:fail("safety: the step %s has no key", name) end
  self.names[key] = self.names[key] or name
  if self.names[key] ~= name then self.life:fail("safety: the steps %s and %s share a key", self.names[key], name) end
  local effect = self.effects[name] or { key = key, at = self.life.site:now(), attempts = 0 }
  self.effects[name] = effect
  if tonumber(name:match "^%d+") >= self.first_event then
    if key ~= effect.key then self.life:note_loss("safety: the step %s has come with a second key", name) end
    if self.forbidden[name] then self.life:note_loss("safety: %s has run after %s", name, self.forbidden[name]) end
  end
  effect.attempts = effect.attempts + 1
  if effect.attempts <= (request.json.failures or 0) then return effect.attempts > 1 and { status = 503 } or nil end
  effect.is_done = true
  return { delay = request.json.delay }
end

return Service
