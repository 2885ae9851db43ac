-- Probes the cluster at the end of a long fault. Where the promise lets some calls wait, wallets are judged one by one,
-- since they wait for no other actor. A wallet that no node can reach has been down since the faults last changed, so its
-- keys must not have aged. Nothing calls it earlier in the fault.
--
-- If two zones fail together, nothing is demanded of an actor that ran in one of them, because no interface shows its
-- replica's node. A database that loses a fifth of its requests counts as down.
local availability = { WALLETS = 6 }

local LONG_MS, SETTLING_MS, RETRY_MS = 30000, 10000, 8000

local function list_local_wallets(count)
  local wallets = {}
  for wallet = 1, count do
    local holder = require "phub.inspect.why".here("actors", "wallet:" .. wallet)
    if holder and (holder.state == "running" or holder.state == "asleep") then table.insert(wallets, wallet) end
  end
  return wallets
end

-- The wallets that certainly have a copy on the majority's side. A node that has just returned may have outdated ones.
local function find_copies(event)
  local faults, has_copy = event.faults, {}
  local is_certain = event:now() - faults.ended_at > SETTLING_MS and not next(faults.bad_disks)
  local nodes = is_certain and faults:unaffected() or {}
  event:in_parallel(#nodes, function(i)
    if event.site.hosts[nodes[i]].state ~= "up" then return end
    for _, wallet in ipairs(event:request(nodes[i], list_local_wallets, availability.WALLETS) or {}) do
      has_copy[wallet] = true
    end
  end)
  return has_copy
end

local function has_view(wallet)
  local response = require "phub.app.testing.gateway".answer { path = "/wallet/" .. wallet, backend = true }
  return response.status == 200 or response.status == 404, response.body
end

-- True if the node serves the wallet, or if the faults have changed. The reads come first, because a call wakes it.
local function probe(event, node, wallet, since)
  local id = "wallet:" .. wallet
  local function has_changed() return event.faults.changed_at > since or event.site.hosts[node].state ~= "up" end
  if has_changed() then return true end
  local has_read, err = event:try(node, id, nil, "count")
  if has_read and not has_changed() then has_read, err = event:request(node, has_view, wallet) end
  local has_paid = not has_changed() and event:try(node, id, nil, "pay")
  if has_changed() then return true end
  local must_read = has_paid and not event.faults:has "is_erratic" and not event.faults:has_failing_row(id)
  if must_read and not has_read then
    event.life:fail("progress: node %d calls %s, but cannot read it: %s", node, id, err)
  end
  return has_paid
end

local function is_served(event, wallet, since, is_demanded)
  while true do
    local nodes, has_answer = event.site:running(), false
    local is_last = event:now() - since > event:patience()
    event:in_parallel(#nodes, function(i) has_answer = probe(event, nodes[i], wallet, since) or has_answer end)
    if has_answer or not is_demanded or event.faults.changed_at > since then return has_answer end
    if is_last then event.life:fail("progress: no node serves wallet:%s", wallet) end
    event:sleep(RETRY_MS)
  end
end

-- The last wallet is a new one, which needs no copy.
local function probe_wallets(event, has_copy)
  local faults, down = event.faults, {}
  local since = faults.changed_at
  local ms = event:now() - since - faults.UNNOTICED_MS
  event:in_parallel(availability.WALLETS + 1, function(wallet)
    local is_new = wallet > availability.WALLETS
    local has_state = is_new or has_copy[wallet] or event.settings.storage == "postgresql"
    local is_demanded = has_state and faults:has_storage() and not faults:has_failing_row("wallet:" .. wallet)
    local name = is_new and "new" .. #event.site.replies or wallet
    if not is_served(event, name, since, is_demanded) then table.insert(down, name) end
  end)
  if faults.changed_at > since or faults:has "is_erratic" or not down[1] then return end
  for _, wallet in ipairs(down) do event.life.downtime[wallet] = (event.life.downtime[wallet] or 0) + ms end
  faults:note_change() -- so that no time counts twice
end

local function probe_accounts(event)
  local thread = event:spawn(function() event.life.ledger:touch_all(event) end)
  event:await(function() return thread.is_over or not event.faults:must_serve() end)
  if not thread.is_over then event:depend_on_accounts() end
end

--- Lets a fault last for at least so long.
---@param event year.event
function availability.endure(event, ms)
  local faults = event.faults
  local began, has_copy = faults.changed_at, {}
  if ms >= LONG_MS and faults:has_storage() and not faults:must_serve() then has_copy = find_copies(event) end
  event:sleep(ms)
  if event:now() - faults.changed_at < LONG_MS or faults.outage_began or faults:has "is_total" then return end
  if faults:has "rows" or not faults:must_serve() then
    probe_wallets(event, faults.changed_at == began and has_copy or {})
  end
  if faults:must_serve() then probe_accounts(event) end
end

return availability
