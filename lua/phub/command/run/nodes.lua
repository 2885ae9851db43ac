-- Supervises the OS processes of `phub run -n`. Each has a supervisor of its own, so many may die at once.
local command = require "phub.command"
local core = require "phub.core"
local phub = require "phub"

local RESTARTS, SECONDS = 5, 30
local DEATHS = { exited = "node %s exited with code %s", killed = "node %s was killed by signal %s" }
local GRACEFUL_CODES = { [130] = true, [143] = true } -- of a node that has left after SIGINT or SIGTERM

-- A node that crashes, or that the kernel kills for lack of memory, cannot log that itself.
---@param name string
---@param pid phub.pid
local function log_death(name, pid)
  phub.process.monitor(pid)
  local reason = phub.process.receive()[4]
  local format = type(reason) == "table" and DEATHS[reason[1]]
  if not format then return end
  local has_left = reason[1] == "exited" and GRACEFUL_CODES[reason[2]]
  core.log(has_left and "info" or "warn", format:format(name, reason[2]))
end

---@param options phub.os_process.options
---@return phub.pid?, any
local function start_node(options)
  local pid, err = phub.os_process.start_link(options)
  if not pid then return nil, err end
  phub.process.spawn(function() log_death(options.id, pid) end)
  return pid
end

---@param spec table  from os_process.spec
---@return phub.pid?, any
local function supervise(spec)
  local options = spec.start[3][1]
  local child = { id = spec.id, start = { start_node, options }, restart = spec.restart, shutdown = spec.shutdown }
  return phub.supervisor.start_link { children = { child }, max_restarts = RESTARTS, max_seconds = SECONDS }
end

---@param supervisor phub.pid
local function stop(supervisor) phub.gen_server.stop(supervisor, "shutdown") end

---@param supervisors phub.pid[]
local function stop_in_turn(supervisors)
  for i = #supervisors, 1, -1 do stop(supervisors[i]) end
end

---@param supervisors phub.pid[]
local function stop_together(supervisors)
  local monitors = {}
  for i, supervisor in ipairs(supervisors) do
    monitors[i] = phub.process.monitor(supervisor)
    phub.process.spawn(function() stop(supervisor) end)
  end
  for _, ref in ipairs(monitors) do
    phub.process.receive(function(message) return message[2] == ref end)
  end
end

--- Runs the nodes until the command is stopped, or one of them fails again and again.
---@param specs phub.child_spec[]
---@param is_zone boolean  nodes of a zone leave together: see phub.peer.zone
---@return integer? code
return function(specs, is_zone)
  local stop_all = is_zone and stop_together or stop_in_turn
  local supervisors = {}
  phub.process.trap_exit(true)
  for i, spec in ipairs(specs) do
    local pid, err = supervise(spec)
    if not pid then
      stop_all(supervisors)
      return command.failed(assert(err))
    end
    supervisors[i] = pid
  end
  local ended = phub.process.receive()
  stop_all(supervisors)
  for _, supervisor in ipairs(supervisors) do
    if ended[2] == supervisor then return command.NO end -- the log has the reason
  end
end
