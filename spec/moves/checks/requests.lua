-- The results of the operator's requests match what has happened to the children.
local plans = require "spec.moves.plan"

local requests = {}

local function check_stop(history, stop)
  if stop.result and history.final[1].result then
    history.fail("stop-result", stop, "returns true, but the child still runs")
  end
  local may_be_signalled = not history.child.traps and history.terminate[1] -- the hub's signal ends its `terminate`
  if stop.code and not may_be_signalled and not history:was_leaving(stop.node, stop.ended) then
    history.fail("stop-result", stop, "fails with %s", stop.code)
  end
end

local function check_restart(history, restart)
  if restart.code and not history:was_leaving(restart.node, restart.ended) then
    history.fail("restart-result", restart, "fails with %s", restart.code)
  end
  if not restart.result then return end
  local since = restart.at - 2 * history.plan.latency - 1 -- the news of an earlier start may be under way
  local has_started = history.find(history.init, function(init)
    return init.at >= since and init.at <= restart.ended
  end)
  local final = history.final[1].result
  local has_old_state = not history.child.durable and final and final.born < since
  if has_old_state or not has_started then history.fail("restart-result", restart, "returns true without a restart") end
end

local function is_migration_true(history, migration, place)
  local is_barred = migration.requires and not migration.is_qualified
  if migration.result then return migration.after == migration.target and place == migration.target end
  if migration.code == "invalid_placement" then return is_barred and place == migration.before end
  local is_target_drained = migration.code == "node_not_found" and history.drain[1]
  if not (migration.timeout or migration.trouble or is_target_drained) then return false end
  local may_complete_later = history.child.stays or (migration.trouble and migration.timeout)
  return place == migration.before or may_complete_later
end

local function check_migration(history, migration)
  if not migration.is_alone or history.plan.replicates then return end
  local placed = history.find(history.placed, function(entry) return entry.at > migration.at end)
  if not placed or is_migration_true(history, migration, placed.place) then return end
  history.fail("migrate-result", migration, "%s from %s to %s, and the child ends on %s", migration.code or "true",
    migration.before, migration.target, placed.place)
end

local function check_static_spec(history)
  local final, listed = history.final[1], plans.spec_of(history.child, history.plan.version)
  local spec = final.spec or {}
  if (spec.durable or nil) ~= listed.durable or (listed.shutdown and spec.shutdown ~= listed.shutdown) then
    history.fail("static-spec", final, "the spec is not that of the last list")
  end
end

function requests.check_child(history)
  for _, stop in ipairs(history.stop) do check_stop(history, stop) end
  for _, restart in ipairs(history.restart) do check_restart(history, restart) end
  for _, migration in ipairs(history.migrate) do check_migration(history, migration) end
  if history.child.static then check_static_spec(history) end
end

function requests.check_drains(plan, drains, fail)
  for _, drain in ipairs(drains) do
    local counts = drain.result
    local is_exact = drain.is_alone and not plan.replicates and drain.code ~= "no_target_nodes"
    if counts and counts.lost then
      fail("drain-result", drain, "a state is lost")
    elseif is_exact and not counts then
      fail("drain-result", drain, "fails with %s", drain.code)
    elseif is_exact and (counts.moved + counts.forced ~= drain.gone or counts.kept ~= drain.kept) then
      fail("drain-result", drain, "counts %d moved and %d kept instead of %d and %d", counts.moved + counts.forced,
        counts.kept, drain.gone, drain.kept)
    end
  end
end

return requests
