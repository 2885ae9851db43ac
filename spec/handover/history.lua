-- Carries out a plan on a simulated cluster.
local on = require "spec.handover.on"
local phub = require "phub"

local process = phub.process

local RECOVERY_MS = 130000 -- a stop, and then an install
local STOP_MARGIN_MS = 3000

local History = {}
History.__index = History

local function await_peer(name)
  while not table.concat(phub.nodes "h", " "):find(name, 1, true) do process.sleep(20) end
end

function History:add_member(delays, outage)
  local node = self.cluster:add()
  self.cluster:slow(0, self.plan.latency)
  on(node, "set_delays", delays)
  if outage then on(node, "break_callback", outage.callback, outage.ms) end
  on(node, "start", self.plan.settings)
  for _, member in ipairs(self.members) do
    member:run(await_peer, node.name)
    node:run(await_peer, member.name)
  end
  table.insert(self.members, node)
  return node
end

function History:collect(node)
  for _, write in ipairs(on(node, "acknowledged")) do table.insert(self.acknowledged, write) end
end

function History:check_stop(ms)
  local limit = (self.plan.settings.stop_ms or 60000) + STOP_MARGIN_MS
  assert(ms and ms <= limit, "a stop outlasts dsup_shutdown_timeout")
end

-- ---- The actions of steps

function History:join(_, step)
  self.plan.settings.replicas = self.plan.later_replicas
  on(self:add_member(step.delays, step.outage), "start_writers", self.plan.ids)
end

function History:stop(node, step)
  table.remove(self.members, step.member)
  self:collect(node)
  local began = self.cluster:now()
  node:stop()
  self:check_stop(self.cluster:now() - began)
end

function History:begin_stop(node, step)
  table.insert(self.leavers, table.remove(self.members, step.member))
  on(node, "stop_writers")
  node:run(function()
    process.spawn(function()
      local began = process.now()
      phub.stop "h"
      _G.stop_took = process.now() - began
    end)
  end)
end

function History.drain(_, node) node:run(function() process.spawn(phub.drain, "h") end) end

function History.undrain(_, node) node:run(function() assert(phub.undrain "h") end) end

function History.migrate(_, node, step)
  node:run(function() process.spawn(phub.migrate_child, "h", step.id, phub.node.self()) end)
end

function History.defer(_, node, step) node:run(function() phub.send("h", step.id, { stays = true }) end) end

function History:perform(step)
  local node = self.members[step.member]
  self.cluster:note("step: " .. step.action, node.number)
  for _, member in ipairs(step.outage and self.members or {}) do
    on(member, "break_callback", step.outage.callback, step.outage.ms)
  end
  self[step.action](self, node, step)
  self.cluster:sleep(step.pause)
end

function History:recover()
  for _, node in ipairs(self.members) do
    on(node, "set_delays", {})
    on(node, "stop_writers")
  end
  self.cluster:sleep(RECOVERY_MS)
  for _, node in ipairs(self.members) do self:collect(node) end
  for _, node in ipairs(self.leavers) do
    self:collect(node)
    self:check_stop(node:run(function() return _G.stop_took end))
  end
end

--- Returns the acknowledged writes, and the final diaries by id.
return function(cluster, plan)
  local self = setmetatable({ cluster = cluster, plan = plan, members = {}, leavers = {}, acknowledged = {} }, History)
  for _ in ipairs(plan.founders) do self:add_member {} end
  cluster:settle()
  on(self.members[1], "open", plan.ids)
  for i, delays in ipairs(plan.founders) do
    on(self.members[i], "set_delays", delays)
    on(self.members[i], "start_writers", plan.ids)
  end
  for _, step in ipairs(plan.steps) do self:perform(step) end
  self:recover()
  return self.acknowledged, on(self.members[1], "read", plan.ids)
end
