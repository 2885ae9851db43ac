-- A tenant is the children with its tag. Each function returns a count, or nil and an error.
local phub = require "phub"
local tenants = {}

local function aggregator_of(tenant) return tenant .. "/total" end

local function update(tenant, edit)
  local result, err = phub.update_children("pollers", { tag = tenant }, edit, { max_down = 8 })
  return result and result.changed, err
end

local function count_done(future, err)
  if not future then return nil, err end
  local children, problem = future:await():format()
  return children and #children, problem
end

function tenants.add(tenant, group, feeds)
  local aggregator, requires = aggregator_of(tenant), { group = group }
  local specs = { { id = aggregator, start = { "aggregator", "start" }, durable = true, requires = requires } }
  for feed = 1, tonumber(feeds) do
    local settings = { feed = feed, aggregator = aggregator, interval = 1000 }
    specs[feed + 1] = { id = tenant .. "/" .. feed, start = { "poller", "start", { settings } }, requires = requires }
  end
  return count_done(phub.start_children("pollers", specs, { metadata = { tag = tenant }, awaitable = true }))
end

function tenants.set_interval(tenant, ms)
  return update(tenant, function(child)
    if child.spec.start[1] == "poller" then child.spec.start[3][1].interval = tonumber(ms) end
  end)
end

function tenants.move(tenant, group)
  return update(tenant, function(child) child.spec.requires = { group = group } end)
end

function tenants.total(tenant)
  local totals, err = phub.call("pollers", aggregator_of(tenant), "totals")
  return totals and totals.items, err
end

function tenants.remove(tenant)
  return count_done(phub.stop_children("pollers", { tag = tenant }, { awaitable = true }))
end

return tenants
