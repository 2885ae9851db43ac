-- Keeps a provider's keys up to date. One process fetches them: at the start, hourly, and when a token's key is unknown.
-- A failed fetch keeps the known keys, and is repeated.
local background = require "phub.internal.background"
local core = require "phub.core"
local discovery = require "phub.app.gateway.auth.oidc.discovery"
local json = require "phub.json"
local KeySet = require "phub.app.gateway.auth.oidc.key_set"
require "phub.future"

local REFRESH_MS, RETRY_MS = 3600000, 10000
local DEMAND_MS = 10000 -- between the fetches that tokens cause, since anybody can send a token
local WAIT_MS, MAX_WAITERS = 5000, 100 -- waiting requests have no user yet, so no budget counts them

---@class phub.gateway.provider
---@field options phub.gateway.provider_options
---@field keys? phub.gateway.key_set  nil until a fetch has succeeded
---@field private state "new"|"fetching"|"idle"
---@field private state_end phub.future.object  is resolved when the state changes
---@field private fetched? string  the JSON of `keys`
---@field private problem? string  of the last fetch
---@field private demanded_at number
---@field private waiters integer
local Provider = {}
Provider.__index = Provider

---@param options phub.gateway.provider_options
---@return phub.gateway.provider
function Provider.new(options)
  return setmetatable({
    options = options, state = "new", state_end = core.future_new(), demanded_at = -math.huge, waiters = 0,
  }, Provider)
end

---@private
---@param state "fetching"|"idle"
function Provider:enter(state)
  assert(state ~= self.state)
  local ended = self.state_end
  self.state, self.state_end = state, core.future_new()
  ended:resolve(true)
end

---@private
---@param level "warn"|"info"
---@param text string
function Provider:log(level, text) core.log(level, ("gateway: the issuer %s: %s"):format(self.options.issuer, text)) end

--- Unchanged keys stay, with the tokens that they have verified.
---@private
---@return string? problem
function Provider:fetch()
  local jwks, problem = discovery.fetch_keys(self.options)
  if not jwks then return problem end
  local fetched = json.encode(jwks)
  if fetched == self.fetched then return nil end
  self.keys, self.fetched = KeySet.new(jwks), fetched
  if self.keys.problems[1] then self:log("warn", table.concat(self.keys.problems, "; ")) end
end

---@private
function Provider:run()
  while true do
    local _, problem = pcall(self.fetch, self)
    problem = problem and tostring(problem)
    if problem and problem ~= self.problem then self:log("warn", "its keys cannot be fetched: " .. problem) end
    if self.problem and not problem then self:log("info", "its keys have been fetched") end
    self.problem = problem
    self:enter "idle"
    self.state_end:await(problem and RETRY_MS or REFRESH_MS)
    if self.state == "idle" then self:enter "fetching" end
  end
end

function Provider:start()
  if self.state ~= "new" then return end
  background(function() self:run() end)
  self:enter "fetching"
end

local Waiter = { __close = function(waiter) waiter.provider.waiters = waiter.provider.waiters - 1 end }

--- Fetches the keys unless tokens have caused that recently, and waits for a fetch in progress.
---@param max_wait? number  ms
---@return boolean  false if the last fetch has failed, or the node could not wait for it
function Provider:refresh(max_wait)
  self:start()
  if self.state == "idle" and core.now() >= self.demanded_at + DEMAND_MS then
    self.demanded_at = core.now()
    self:enter "fetching"
  end
  if self.state == "fetching" then
    if self.waiters >= MAX_WAITERS then return false end
    self.waiters = self.waiters + 1
    local _ <close> = setmetatable({ provider = self }, Waiter)
    if not self.state_end:await(math.min(max_wait or WAIT_MS, WAIT_MS)) then return false end
  end
  return self.problem == nil
end

return Provider
