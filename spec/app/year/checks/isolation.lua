-- A node that has just been cut off still runs methods, which it cannot commit. No read may show their changes, and
-- none may miss what the other nodes commit later.
local isolation = {}

local READ_AFTER_MS = 50

local function get_view(account)
  local response = require "phub.app.testing.gateway".answer { path = "/account/" .. account, backend = true }
  if response.status == 404 then return {} end
  if response.status ~= 200 then return nil, response.body end
  return { table.unpack(response.json.log) }
end

--- Judges an account's view at a node, and returns its log.
---@param event year.event
function isolation.view(event, node, account)
  return event.life.ledger:observe(event, account, function() return event:request(node, get_view, account) end)
end

local function try(event, node, account, method, id)
  if event.site.hosts[node].state ~= "up" then return end
  if method == "view" then return isolation.view(event, node, account) end
  event.life.ledger:observe(event, account, function()
    return event:try(node, "account:" .. account, nil, method, id)
  end)
end

local function read(event, node, account)
  event:in_parallel(2, function(i) try(event, node, account, i == 1 and "read" or "view") end)
end

--- Probes each account, beside a fault that lasts for so many ms.
---@param event year.event
function isolation.probe(event, node, ms)
  local failover_ms = 3 * event.settings.heartbeat_timeout // 2
  for account = 1, event.settings.accounts do
    local id = event.number .. "." .. account
    event.called["account:" .. account] = true
    event:spawn(function() try(event, node, account, "note", id) end)
    event:spawn(function()
      event:sleep(READ_AFTER_MS)
      read(event, node, account)
    end)
    event:spawn(function()
      event:sleep(math.min(ms, failover_ms))
      try(event, event.faults:unaffected()[1] or node, account, "note", id .. " later")
      read(event, node, account)
    end)
  end
end

return isolation
