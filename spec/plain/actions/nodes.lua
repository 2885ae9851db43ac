-- The program ends its own hubs, node and connections. node/init.lua starts them again.
local calls = require "spec.plain.node.calls"
local draw = require "spec.plain.draw"
local phub = require "phub"
local program = require "spec.plain.node.program"
local report = require "spec.plain.report"

local CONNECT_MS = 5000
local DATABASE_MS = 2000 -- that a hub's stop may take beyond its dsup_shutdown_timeout
local NODE_MS = 25000    -- that a node's stop may take beyond those of its hubs

local function stop_node()
  local limit = NODE_MS
  for _, hub in ipairs(program.plan.hubs) do limit = limit + hub.options.dsup_shutdown_timeout end
  calls.make("node.stop", limit)
end

return {
  { name = "stop_hub", run = function()
    local hub = program.hub()
    local limit = hub.options.dsup_shutdown_timeout + DATABASE_MS
    if program.decides_to_end() then calls.make("phub.stop", limit, hub.id) end
  end },
  { name = "kill_hub", is_harsh = true, run = function()
    local pid = program.hub_pids[program.hub().id]
    if pid and program.decides_to_end() then calls.make("process.kill", nil, pid, "kill") end
  end },
  { name = "stop_node", run = function()
    if program.decides_to_end() then stop_node() end
  end },
  { name = "connect", is_harsh = true, run = function()
    local other = draw.one(program.plan.names)
    if other ~= phub.node.self() then calls.make(draw.pick("node.connect", "node.disconnect"), CONNECT_MS, other) end
  end },
  { name = "before_stop", run = function()
    if program.is_leaving then return end -- it could use up the time of the function that the ledger expects
    local has_run = false
    calls.make("node.before_stop", 0, function()
      if has_run then report.fail "a function of before_stop runs twice" end
      has_run = true
      if program.is_leaving then return end
      if program.decides_to_end() then stop_node() end
      program.script()
    end)
  end },
}
