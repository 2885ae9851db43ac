-- What the operator does. `run(run, step, request)` begins a step, and `weight` says how often a plan has it.
-- `request` is the journal's entry for a request of that step.
local steps = {}

local MAX_MEMBERS = 5

steps.join = { weight = 3 }
function steps.join.run(run, step)
  if #run.members < MAX_MEMBERS then run:join(step.trouble) end
end

steps.leave = { weight = 3 }
function steps.leave.run(run, step)
  run:trouble(run:member(step.target), step.trouble)
  run:leave(run:member(step.node), step.stops_hub_first)
end

steps.drain = { weight = 2 }
function steps.drain.run(run, step, request)
  run:trouble(run:member(step.target), step.trouble)
  run:request(run:member(step.node), request)
end

steps.undrain = { weight = 1 }
function steps.undrain.run(run, step, request)
  run:trouble(run:member(step.target), step.trouble)
  for _, node in ipairs(run.members) do run:request(node, request) end
end

steps.migrate = { weight = 3 }
function steps.migrate.run(run, step, request)
  local target = run:member(step.target)
  run:trouble(target, step.trouble)
  request.target = target.name
  request.is_qualified = run:count_qualified { target } == 1
  for _, id in ipairs { step.child, table.unpack(step.jobs) } do
    request.child = id
    run:request(run:member(step.node), request)
  end
end

steps.update = { weight = 3 }
function steps.update.run(run, step, request)
  run:trouble(run:member(step.target), step.trouble)
  run:update(run:member(step.node), step, request, 0)
end

-- Only plans under strain have this step: a child asks to stay, and never lets go.
steps.defer = { weight = 0 }
function steps.defer.run(run, step, request)
  request.subject = step.child
  run:request(run:member(step.node), request)
end

-- The changes of a rolling restart. Restarted nodes read them from the plan.
local changes = {}

function changes.static_specs(plan) plan.version = plan.version + 1 end

function changes.migration(plan)
  plan.hot_swap = not plan.hot_swap
  plan.has_both_swaps = true
end

function changes.distribution(plan) plan.max_load = not plan.replicates and 1.1 or nil end

--- Only where all children are durable, and so keep a single instance.
--- A static child or PostgreSQL would be refused.
function changes.replication(plan)
  if plan.handover or plan.max_load or plan.database then return end
  for _, child in pairs(plan.children) do
    if child.static then return end
  end
  plan.replicates = true
end

steps.roll = { weight = 1 }
function steps.roll.run(run, step)
  run:settle()
  if #run.members <= run.plan.min_members or run:count_qualified(run.members) < 2 then run:join() end
  changes[step.change](run.plan)
  run:note { kind = "roll", change = step.change }
  for _, node in ipairs { table.unpack(run.members) } do
    run:settle()
    run:hurry_clients(true)
    run:leave(node)
    run:await_leaves()
    run:join(step.trouble)
  end
end

return steps
