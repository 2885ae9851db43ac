-- The requests of the model. Each compares its result with the model, changes the model, and says which hooks it causes.
local draw = require "spec.plain.draw"
local sorted_keys = require "phub.internal.sorted_keys"

local chance, one, pick = draw.chance, draw.one, draw.pick

local QUIET_MS = 5000 -- for a request that nobody awaits, or for the moves after an undrain
local DEFERRED_MS = 400 -- less than any max_defer_time of a plan

---@class plain.step
---@field node phub.testing.node  makes the request
---@field ids string[]  one or two
---@field disturbance? string  what the first child does at that moment
---@field hooks plain.expected_hooks
---@field finish? fun()  after the checks

local function contains(list, item)
  for _, other in ipairs(list) do
    if other == item then return true end
  end
  return false
end

local function code_of(outcome) return outcome.err and outcome.err.code end

local function is_backing_off(step, id) return step.disturbance == "backs off" and id == step.ids[1] end

local function is_asleep(model, step, id)
  return model:is_sleeper(id) and not (step.disturbance == "wakes" and id == step.ids[1])
end

-- ---- Starts

local function draw_mapping(model)
  local nodes = { table.unpack(model.members) }
  while #nodes > model.factor do table.remove(nodes, math.random(#nodes)) end
  return nodes
end

local function draw_batch(model, step)
  local specs = {}
  local options = {
    awaitable = true, on_failure = pick("continue", "rollback"), metadata = { version = model.versions },
    child_mapping = model.hub.is_guided and {} or nil,
  }
  for i, id in ipairs(step.ids) do
    specs[i] = model:new_spec(id, chance(0.15))
    if options.child_mapping then options.child_mapping[id] = draw_mapping(model) end
  end
  step.hooks.altered = step.ids
  return specs, options
end

local function add_child(model, step, spec, options)
  local child = {
    version = spec.start[3][1].version, metadata = options.metadata.version, altered_by = step.node.number,
  }
  if options.child_mapping then
    child.mapping = {}
    for _, name in ipairs(options.child_mapping[spec.id]) do child.mapping[name] = true end
  end
  model.children[spec.id] = child
end

--- Changes the model, and returns the expected result without its instances.
---@param existing "counts"|"is left"|"fails"  what a child that exists means for the request
local function apply_batch(model, step, specs, options, existing)
  local has_failed = false
  for _, spec in ipairs(specs) do
    local exists = model.children[spec.id] ~= nil
    has_failed = has_failed or (exists and existing == "fails") or (not exists and spec.start[3][1].fails == true)
  end
  local result = { started = {}, errors = {}, rollback = has_failed and options.on_failure == "rollback" }
  step.hooks.starts = {}
  for _, spec in ipairs(specs) do
    if model.children[spec.id] then
      if existing == "counts" and not result.rollback then
        table.insert(result.started, spec.id)
      else
        result.errors[spec.id] = "already_started"
      end
      if model:sleeps_in_database(spec.id) then step.hooks.starts[spec.id] = false end
    elseif spec.start[3][1].fails then
      result.errors[spec.id] = "on purpose"
    else
      table.insert(result.started, spec.id)
      step.hooks.starts[spec.id] = model.factor
      if not result.rollback then add_child(model, step, spec, options) end
    end
  end
  result.status = next(result.errors) and "error" or "ok"
  return result
end

local function check_batch(model, step, expected, outcome)
  local result = outcome.value or error("the request fails with " .. code_of(outcome), 0)
  local seen = { started = {}, errors = {}, rollback = result.rollback, status = result.status }
  for i, entry in ipairs(result.started) do seen.started[i] = entry.id end
  for _, entry in ipairs(result.errors) do seen.errors[entry.id] = entry.reason end
  model.expect("the result", expected, seen)
  for _, entry in ipairs(result.rollback and {} or result.started) do
    local child, listed = model.children[entry.id], outcome.registry[entry.id]
    local is_new = step.hooks.starts[entry.id]
    local must_run = is_new or not (is_backing_off(step, entry.id) or model:is_sleeper(entry.id))
    if must_run and not (is_new and model:chooses_active()) then
      model.expect("the instances in the result", listed and listed.instances, entry.instances)
      model:check_places(entry.id, sorted_keys(entry.instances))
      child.places = sorted_keys(entry.instances)
      child.pids = entry.instances
      if model:sleeps_in_database(entry.id) then child.places = nil end
    end
  end
end

local function check_log(model, specs, expected)
  local failed, line = 0, nil
  for _, reason in pairs(expected.errors) do failed = failed + (reason == "on purpose" and 1 or 0) end
  model.cluster:sleep(QUIET_MS)
  if failed == 0 then return end
  for found in model.cluster:log():gmatch "(%d+ of %d+ children did not start[^;]*); m%d" do line = found end
  local has_undone = expected.rollback and expected.started[1]
  local rest = has_undone and (", and a rollback has stopped the %d that did"):format(#expected.started) or ""
  model.expect("the log", ("%d of %d children did not start%s"):format(failed, #specs, rest), line)
end

local function start(model, step)
  local specs, options = draw_batch(model, step)
  options.check_existing = chance(0.5)
  options.awaitable = options.check_existing or chance(0.7)
  local listed = {}
  for _, id in ipairs(options.check_existing and step.ids or {}) do
    local is_unlisted = model:sleeps_in_database(id) and is_asleep(model, step, id)
    if model.children[id] and not is_unlisted then table.insert(listed, id) end
  end
  local outcome = model:request(step.node, "phub.start_children", specs, options)
  if listed[1] then
    local err = outcome.err or {}
    return model.expect("the refusal", { "already_started", listed }, { err.code, err.children })
  end
  local expected = apply_batch(model, step, specs, options, options.check_existing and "fails" or "is left")
  model.expect("the error", nil, code_of(outcome))
  if not options.awaitable then return check_log(model, specs, expected) end
  check_batch(model, step, expected, outcome)
end

local function redistribute(model, step)
  local specs, options = draw_batch(model, step)
  local children, meant_for = {}, one(model.members)
  for i, spec in ipairs(specs) do children[i] = { spec = spec } end
  local outcome = model:request(step.node, "distributor.children_redist_init", meant_for, children, options)
  local expected = apply_batch(model, step, specs, options, "counts")
  check_batch(model, step, expected, outcome)
  step.hooks.forwarded = {}
  for _, id in ipairs(expected.rollback and {} or expected.started) do
    local places = model.children[id].places
    if places then step.hooks.forwarded[id] = not contains(places, meant_for) end
  end
end

local function call_with_spec(model, step)
  local id = step.ids[1]
  local spec, child = model:new_spec(id), model.children[id]
  local options = { metadata = { version = model.versions }, timeout = 60000 }
  local outcome = model:request(step.node, "phub.call", spec, "version", options)
  local is_unlisted = not child or (model:sleeps_in_database(id) and is_asleep(model, step, id))
  if is_unlisted and model.hub.is_guided then
    step.hooks = { altered = { id }, may_alter = true, starts = { [id] = false } }
    if not child then return model.expect("the error", "missing_child_mapping", code_of(outcome)) end
  else
    local starts = not child and model.factor or is_asleep(model, step, id) and 1 or 0
    step.hooks = { altered = is_unlisted and { id } or nil, starts = { [id] = starts } }
  end
  if not child then add_child(model, step, spec, options) end
  model.expect("the version that replies", model.children[id].version, code_of(outcome) or outcome.value.version)
end

-- ---- Stops

local function stop(model, step)
  local selector = not step.ids[2] and { prefix = step.ids[1] }
  local outcome = model:request(step.node, "phub.stop_children", selector or step.ids, { awaitable = true })
  local expected, seen = {}, {}
  for _, entry in ipairs(outcome.value.errors) do seen[entry.id] = entry.reason end
  for _, entry in ipairs(outcome.value.stopped) do
    local child = model.children[entry.id] or {}
    seen[entry.id] = "stopped"
    table.sort(entry.nodes)
    if child.places then model.expect("the nodes in the result", child.places, entry.nodes) end
  end
  for _, id in ipairs(step.ids) do
    expected[id] = model.children[id] and "stopped" or not selector and "not_found" or nil
    model.children[id] = nil
    model.expect("the registry after a stop", nil, outcome.registry[id])
  end
  model.expect("the result", expected, seen)
end

local function check_terminated(model, step, id)
  local pid = (model.children[id].pids or {})[step.node.name]
  for _, name in ipairs(model.members) do
    local entry = model.ask(model:node_named(name), "look_up", model.hub.id, { id })[id]
    local is_listed = entry and (model.factor == 1 or pid and entry.instances[step.node.name] == pid)
    if is_listed then error(("%s still lists the instance of %s"):format(name, id), 0) end
  end
end

--- The other replicas stay. The strategy places the replacement anew.
local function free_place(child, name)
  child.lasting_places = {}
  for _, other in ipairs(child.places or {}) do
    if other ~= name then table.insert(child.lasting_places, other) end
  end
  child.places = nil
end

local function terminate(model, step)
  local first = model.children[step.ids[1]]
  if first and first.places and chance(0.6) then step.node = model:node_named(one(first.places)) end
  local outcome = model:request(step.node, "distributor.children_terminate", step.ids)
  step.hooks.starts = {}
  for i, id in ipairs(step.ids) do
    local child, result = model.children[id], outcome.value[i].result
    local is_here = child and child.places and contains(child.places, step.node.name)
    if child and not child.places then is_here = result == "ok" end
    local expected = { id = id, node = step.node.name, result = is_here and "ok" or "not_found" }
    model.expect("the result", expected, outcome.value[i])
    if is_here then check_terminated(model, step, id) end
    if is_here and model.factor == 1 then
      model.children[id] = nil
    elseif is_here then
      step.hooks.starts[id] = 1
      if child.pids then child.pids[step.node.name] = nil end
      if model:is_sticky() then free_place(child, step.node.name) end
    end
  end
end

-- ---- Restarts and moves

local function restart(model, step)
  local id = step.ids[1]
  local child, spec = model.children[id], chance(0.7) and model:new_spec(id) or nil
  local is_selected = child and not spec and chance(0.5)
  local outcome
  if is_selected then
    outcome = model:request(step.node, "phub.restart_children", { prefix = id }, { timeout = 60000 })
    outcome.value = outcome.value and outcome.value.changed == 1
  else
    outcome = model:request(step.node, "phub.restart_child", spec or id)
  end
  step.hooks = { altered = spec and { id }, is_restart = true, starts = { [id] = child and model.factor } }
  model.expect("the result", child and true or "no_child", outcome.value or code_of(outcome))
  if not child then return end
  if model:sleeps_in_database(id) then step.hooks.starts[id] = false end -- it may wake first
  for name, pid in pairs(child.pids or {}) do
    if outcome.registry[id].instances[name] == pid then error("the old instance is still listed", 0) end
  end
  child.pids = nil
  if spec then
    child.version = spec.start[3][1].version
    child.altered_by = step.node.number
  end
end

--- The results that `migrate_child` may have, as a set.
local function migration_results(model, child, target, is_broken, has_time)
  if not child then return { no_child = true, timeout = not has_time } end
  local results = { timeout = not has_time }
  if not contains(model.members, target) then
    results.node_not_found = true
  elseif model.hub.factor ~= 1 or (child.mapping and not child.mapping[target]) then
    results.incompatible_strategies = true
  else
    results.incompatible_strategies = model.hub.strategies.distribution.name == "custom_distribution"
    results.start_failed = is_broken
    results[true] = not is_broken or not child.places or child.places[1] == target
  end
  return results
end

-- The wait for rest cannot see a sleeper's return from a failed migration, since registries do not show its node.
local SLEEPER_RETURN_MS = 3000

local function migrate(model, step)
  local id, target = step.ids[1], one(model.cluster)
  local child, timeout = model.children[id], pick(nil, nil, nil, 0, 1, 30, 100)
  local is_there = child and child.places and child.places[1] == target.name
  local is_broken = not is_there and not model:is_sleeper(id) and model.factor == 1 and chance(0.3)
  model.ask(target, "set_broken", is_broken)
  local outcome = model:request(step.node, "phub.migrate_child", id, target.name, { timeout = timeout })
  local result = outcome.value or code_of(outcome)
  model.cluster:sleep(is_broken and timeout and 500 or 0) -- a start may be under way
  model.ask(target, "set_broken", false)
  if not migration_results(model, child, target.name, is_broken, not timeout)[result] then
    error(("the result is %s"):format(result), 0)
  end
  local may_have_begun = result == true or result == "timeout" or result == "start_failed"
  if not child or (is_there or not may_have_begun) and not model:is_sleeper(id) then return end
  child.pids = nil
  step.hooks = { starts = { [id] = false }, moves = { [id] = false } }
  if result ~= true and model:is_sleeper(id) then model.cluster:sleep(SLEEPER_RETURN_MS) end
  if result ~= true or model:sleeps_in_database(id) then return end
  if not is_there and not model:is_sleeper(id) and not step.disturbance then
    step.hooks = { starts = { [id] = 1 }, moves = { [id] = { from = child.places[1], to = target.name } } }
  end
  child.places = { target.name }
end

local function let_move(step, id, child)
  child.places = nil
  child.pids = nil
  step.hooks.starts[id] = false
  step.hooks.moves[id] = false
end

local FAILING_UPDATE_MS = 1500

--- Gives the children of the step a new spec, new metadata, or a spec that cannot start.
local function update(model, step)
  local kind, version = pick("spec", "spec", "metadata", "failing"), model:new_spec("any").start[3][1].version
  local function edit(child)
    local subject = kind == "metadata" and child.metadata or child.spec.start[3][1]
    subject.version = version
    subject.fails = kind == "failing" or nil
  end
  local options = { timeout = kind == "failing" and FAILING_UPDATE_MS or 60000 }
  local outcome = model:request(step.node, "phub.update_children", step.ids, edit, options)
  local err = outcome.err or {}
  step.hooks = { starts = {}, moves = {} }
  for i, id in ipairs(step.ids) do
    local child = model.children[id]
    if not child then return model.expect("the error", { "no_child", id, i - 1 }, { err.code, err.id, err.changed }) end
    local is_asked_again = model.hub.strategies.distribution.name == "custom_distribution"
    if kind ~= "metadata" or is_asked_again or model:sleeps_in_database(id) then let_move(step, id, child) end
    if kind == "failing" then
      local seen = { err.code, err.id, err.reason, err.restored }
      return model.expect("the error", { "timeout", id, "on purpose", true }, seen)
    end
    child[kind == "spec" and "version" or "metadata"] = version
  end
  model.expect("the result", { changed = #step.ids, unchanged = 0, down = {} }, outcome.value or err)
end

local function unpin(model, step)
  local id = step.ids[1]
  local outcome = model:request(step.node, "phub.migrate_child", id)
  model.expect("the result", model.children[id] and true or "no_child", outcome.value or code_of(outcome))
  step.hooks = { starts = {}, moves = {} }
  if model.children[id] then let_move(step, id, model.children[id]) end
end

local function restarts_jobs_by_default(hub)
  local migration = hub.strategies.migration
  local is_builtin = migration.name == "cold_swap" or migration.name == "hot_swap"
  return is_builtin and hub.factor == 1 and not migration.options.handover
end

--- Undrains the node while temporary children run on the others, which that move for balance must not restart.
local function undrain_beside_jobs(model, node)
  local ids, specs = {}, {}
  for i = 1, 6 do
    ids[i] = "temporary" .. i
    specs[i] = model:new_spec(ids[i])
    specs[i].restart = "temporary"
  end
  local outcome = model:request(node, "phub.start_children", specs, { awaitable = true })
  model.expect("the start of jobs", "ok", outcome.value.status)
  model.cluster:sleep(DEFERRED_MS)
  local before = model.ask(node, "look_up", model.hub.id, ids)
  model:request(node, "phub.undrain")
  model.cluster:sleep(DEFERRED_MS)
  model.expect("the jobs after an undrain", before, model.ask(node, "look_up", model.hub.id, ids))
  model:request(node, "phub.stop_children", ids, { awaitable = true })
end

local function drain(model, step)
  step.node = model:node_named(one(model.members))
  local outcome = model:request(step.node, "phub.drain")
  if #model.members == 1 then return model.expect("the error", "no_target_nodes", code_of(outcome)) end
  local counts = outcome.value or error("the drain fails with " .. code_of(outcome), 0)
  step.hooks = { starts = {}, moves = {}, drained = counts }
  local factor = model.factor
  model.factor = math.min(factor, #model.members - 1)
  model.drained = step.node.name
  for id, child in pairs(model.children) do let_move(step, id, child) end
  function step.finish()
    if restarts_jobs_by_default(model.hub) then undrain_beside_jobs(model, step.node) end
    model:request(step.node, "phub.undrain")
    model.factor = factor
    model.drained = nil
    for id, child in pairs(model.children) do let_move(step, id, child) end
    model.cluster:sleep(QUIET_MS)
  end
end

local function is_free(hub) return not hub.is_guided end

return {
  { name = "model_start", weight = 5, run = start },
  { name = "model_redistribute", weight = 3, run = redistribute },
  { name = "model_call", weight = 1, run = call_with_spec },
  { name = "model_stop", weight = 1, run = stop },
  { name = "model_terminate", weight = 3, run = terminate },
  { name = "model_restart", weight = 3, run = restart },
  { name = "model_update", weight = 3, run = update },
  { name = "model_migrate", weight = 4, run = migrate },
  { name = "model_unpin", weight = 1, run = unpin },
  { name = "model_drain", weight = 1, fits = is_free, run = drain },
}
