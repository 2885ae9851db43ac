-- How one child has failed lately, for its page in the console.
local ask = require "phub.peer.ask"
local causes = require "phub.internal.causes"
local core = require "phub.core"

local faults = {}

local ASK_MS = 300

---@class phub.inspect.faults
---@field count integer  of its restarts and failed starts, as far as the nodes remember them
---@field time integer  of the last one, in ms since 1970
---@field node string  likewise
---@field error? string  likewise; nil if the child had run for long, or has since
---@field place? string  "FILE:LINE"
---@field worker? string  that has had the error, under the child's supervision

---@class phub.fault_series : phub.rejection  of one child
---@field count integer  of its faults in a row
---@field age_ms integer  of the last one

---@param hub_id string
---@param id string
---@return phub.inspect.faults|false
function faults.here(hub_id, id)
  local found = { count = 0, time = 0, node = core.node_self() }
  for _, event in ipairs(core.hub_recent(hub_id) or {}) do
    if event.kind == "restarted" and event.id == id and not event.is_cut then
      found.count = found.count + 1
      found.time = math.max(found.time, event.time)
    end
  end
  local all = core.hub_crashes(hub_id, 1, id)
  all[#all + 1] = core.child_last_fault(hub_id, id)
  table.sort(all, function(a, b) return a.age_ms < b.age_ms end)
  local last = all[1]
  if last then
    found.count = last.worker and last.count or math.max(found.count, last.count)
    found.time = core.wall() - last.age_ms
    found.error = last.reason ~= nil and core.text(last.reason) or nil
    found.place = found.error and causes.place_of(last.reason)
    found.worker = last.worker
  end
  return found.count > 0 and found
end

---@param hub_id string
---@param id string
---@return phub.inspect.faults|false
function faults.all(hub_id, id)
  local latest, count = false, 0 ---@type phub.inspect.faults|false, integer
  for _, found in pairs((ask.all({ "faults", "here", hub_id, id }, ASK_MS))) do
    count = count + (found and found.count or 0)
    if found and (not latest or found.time > latest.time) then latest = found end
  end
  if latest then latest.count = count end
  return latest
end

return faults
