-- Processes, their signals and names, and supervisors.
local calls = require "spec.plain.node.calls"
local children = require "spec.plain.node.children"
local draw = require "spec.plain.draw"
local phub = require "phub"
local program = require "spec.plain.node.program"

local process = phub.process
local chance, pick = draw.chance, draw.pick

local SLICE_ITERATIONS = 100000 -- as long as a time slice

local function use_supervisor()
  if chance(0.1) then
    return program.keep(program.pids, calls.make("supervisor.start_link", nil, { children = { children.worker "w1" } }))
  end
  local pid, id = program.pid(), pick("w1", "w3")
  if chance(0.3) then return calls.make("supervisor." .. pick("which_children", "count_children"), nil, pid) end
  if chance(0.3) then return calls.make("supervisor.start_child", nil, pid, children.worker(id)) end
  calls.make("supervisor." .. pick("terminate_child", "restart_child", "delete_child"), nil, pid, id)
end

return {
  { name = "spawn", run = function()
    local name = pick("process.spawn", "process.spawn_link", "process.spawn_monitor")
    program.keep(program.pids, calls.make(name, nil, program.script))
  end },
  { name = "link", run = function()
    local pid = pick(program.pid(), program.pid(), process.self())
    calls.make(pick("process.link", "process.link", "process.unlink"), nil, pid)
  end },
  { name = "monitor", run = function(place)
    local ref = calls.make("process.monitor", nil, program.destination())
    local can_receive = place == "process" or place == "server"
    local function is_down(message) return message[2] == ref end
    if can_receive and chance(0.5) then calls.timed("process.receive", is_down) end
    if ref and chance(0.5) then calls.make("process.demonitor", 0, ref) end
  end },
  { name = "kill", run = function() calls.make("process.kill", nil, program.pid(), draw.reason()) end },
  { name = "exit", run = function()
    if chance(0.3) then pick(process.exit, error)(draw.reason()) end
  end },
  { name = "compute", run = function() -- so that what follows is preempted
    for _ = 1, math.random(SLICE_ITERATIONS) do end
  end },
  { name = "register", run = function()
    if chance(0.3) then return calls.make("process.unregister", 0, program.name()) end
    calls.make("process.register", 0, program.name(), program.pid())
  end },
  { name = "inspect", run = function() calls.make(pick("process.info", "process.alive"), 0, program.pid()) end },
  { name = "sleep", run = function() calls.timed "process.sleep" end },
  { name = "stay", run = function() calls.make("process.stay", 0, chance(0.5)) end },
  { name = "save", run = function()
    if chance(0.5) then return calls.make "process.saved" end
    calls.make("process.save", nil, { changes = draw.ms() }) -- a durable server may get it in a merge
  end },
  { name = "supervisor", run = function(place)
    if place ~= "borrowed" then return use_supervisor() end
    process.spawn(use_supervisor) -- it may be the supervisor in whose name this runs
  end },
  { name = "ask_moving_supervisor", run = function()
    local hub, id = program.hub(), "tree"
    local pid, node = phub.get_pid(hub.id, id), draw.one(phub.nodes(hub.id) or {})
    if not pid then return phub.start_child(hub.id, children.spec(hub, id, "supervisor")) end
    process.spawn(phub.migrate_child, hub.id, id, node)
    for _ = 1, 6 do
      process.sleep(program.plan.delays.network or 0.2)
      process.spawn(calls.make, "supervisor.which_children", nil, pid)
    end
  end },
}
