-- The processes of a gateway that wait for an actor, so that a stop need not wait for those that will get no answer.
local core = require "phub.core"
local registry = require "phub.actor.base.registry"

local waits = {}

local POLL_MS = 50

--- For a call whose answer no client waits for.
waits.NO_CLIENT = ""

---@type table<phub.gateway.budgets, table<phub.pid, string>>  by gateway and process: the actor's id
local waiting = setmetatable({}, { __mode = "k" })

local Wait = { __close = function(wait) wait.processes[wait.pid] = nil end }

--- Notes that a process waits for this actor, until the result is closed.
---@param lease phub.gateway.lease
---@param id string
---@param pid phub.pid
---@return table
function waits.begin(lease, id, pid)
  local gateway = lease.account.budgets
  local processes = waiting[gateway] or {}
  waiting[gateway], processes[pid] = processes, id
  return setmetatable({ processes = processes, pid = pid }, Wait)
end

-- The end of a request's process closes its connection. That tells the client, truly, that the outcome is unknown.
---@param processes table<phub.pid, string>
local function end_needless(processes)
  local suspensions = require "phub.once.suspensions"
  for pid, id in next, processes do
    if id == waits.NO_CLIENT or suspensions.error_of(registry.HUB, id) then
      processes[pid] = nil
      core.kill(pid, "kill")
    end
  end
end

--- Stops a server. The requests in progress are finished, except for those to a suspended actor.
---@param server phub.gateway.server
---@param gateway phub.gateway.budgets  of the server
---@param grace number  ms for which idle connections may still begin a request
function waits.stop(server, gateway, grace)
  local is_stopping = true
  core.spawn(function()
    while is_stopping do
      end_needless(waiting[gateway] or {})
      core.sleep(POLL_MS)
    end
  end)
  server:stop(grace)
  is_stopping = false
  end_needless(waiting[gateway] or {})
end

return waits
