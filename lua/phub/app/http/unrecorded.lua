-- The waits of a request that has no entry in a journal. The methods are those of phub.once.admission.
local core = require "phub.core"
local permits = require "phub.app.limits.permits"

local unrecorded = {}

local Admission = {}
Admission.__index = Admission

---@param request phub.http.prepared
---@return phub.once.admission
function unrecorded.admission(request) return setmetatable({ request = request }, Admission) end

function Admission:interruption() return self.request.interruption end

local function take_permit(self, is_urgent)
  self.permit = permits.new(self.request.limit, self.request.timeout, is_urgent)
  self.permit:await(self:interruption())
end

function Admission:admit(is_retry)
  if not self.request.limit then return end
  take_permit(self, is_retry)
  if not self.permit:is_stale() then return end
  self.permit:close()
  take_permit(self, true)
end

function Admission:__close()
  if self.permit then self.permit:close() end
end

function Admission:pause(ms)
  local interruption = self:interruption()
  if interruption then interruption:sleep(ms) else core.sleep(ms) end
end

function Admission.resume() return 0, 0 end

return unrecorded
