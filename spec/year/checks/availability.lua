-- Probes the cluster at the end of a long fault. What must be served has to answer. A wallet that no node can reach has
-- been down since the faults last changed, so its keys must not have aged. Nothing calls it earlier in the fault.
local availability = { WALLETS = 6 }

local LONG_MS = 30000

local function measure_downtime(event)
  local since, is_served = event.faults.changed_at, {}
  local nodes, ms = event.site:running(), event:now() - since - event.faults.UNNOTICED_MS
  event:in_parallel(availability.WALLETS * #nodes, function(i)
    local wallet, node = i % availability.WALLETS + 1, nodes[(i - 1) // availability.WALLETS + 1]
    if event.site.hosts[node].state ~= "up" or event:try(node, "wallet:" .. wallet, nil, "pay") then
      is_served[wallet] = true
    end
  end)
  if event.faults.changed_at > since then return end
  local downtime = event.life.downtime
  for wallet = 1, availability.WALLETS do
    if not is_served[wallet] then downtime[wallet] = (downtime[wallet] or 0) + ms end
  end
  event.faults:note_change() -- so that no time counts twice
end

--- Lets a fault last for at least so long.
---@param event year.event
function availability.endure(event, ms)
  local faults = event.faults
  event:sleep(ms)
  if event:now() - faults.changed_at < LONG_MS or faults.outage_began or faults:has "is_erratic" then return end
  if not faults:must_serve() then return measure_downtime(event) end
  local probe = event:spawn(function() event.life.ledger:touch_all(event) end)
  event:await(function() return probe.is_over or not faults:must_serve() end)
end

return availability
