-- skip: valgrind (too slow there)
-- Random starts, stops and ends of children on one node, against a model: each answer, and every read after it.
--
-- PHUB_SPEC_SEED=n begins with that seed.
local phub = require "phub"
local process = require "phub.process"
local inside = require "spec.support.inside"

local SEED = require "spec.support.seed"
local ROUNDS, DEEDS, IDS = 30, 40, 12
local TYPES = { "permanent", "transient", "temporary" }

local function any(list) return list[math.random(#list)] end

local function ids(n)
  local all, list = {}, {}
  for i = 1, IDS do all[i] = "id" .. i end
  for i = 1, n do list[i] = table.remove(all, math.random(#all)) end
  return list
end

-- What children are: they end as they are told, and some do not start.
local kids = { starts = 0 }
function kids.start(args)
  kids.starts = kids.starts + 1
  if args.refuses then return nil, "refused" end
  return process.spawn_link(function() process.exit((process.receive())) end)
end
package.loaded["spec.hub_model.kids"] = kids

local function spec(id, refuses)
  return { id = id, restart = any(TYPES), shutdown = any { 100, "brutal_kill", "infinity" },
    start = { "spec.hub_model.kids", "start", { { refuses = refuses, seed = math.random(1000) } } } }
end

-- ---- the model: id -> { spec=, metadata= } of what runs; and how often start functions have been called

local deeds, starts = {}, 0

local function sorted(t)
  local list = {}
  for id in pairs(t) do list[#list + 1] = id end
  table.sort(list)
  return list
end

function deeds.start(hub, model)
  local wanted, list = ids(math.random(5)), {}
  for i, id in ipairs(wanted) do list[i] = spec(id, math.random(6) == 1) end
  local options = { awaitable = true, check_existing = math.random(3) > 1, metadata = { n = math.random(9) },
    on_failure = math.random(4) == 1 and "rollback" or "continue" }
  options.metadata.tag = math.random(3) > 1 and any { "x", "y", "\0" } or nil
  local there = {}
  for _, id in ipairs(wanted) do
    if model[id] then there[#there + 1] = id end
  end
  local future, err = phub.start_children(hub, list, options)
  if options.check_existing and #there > 0 then
    assert.equal("already_started", err.code)
    assert.same(there, err.children)
    return "start refused " .. table.concat(wanted, " ")
  end
  local result = assert(future:await())
  local started, errors = {}, {}
  for _, s in ipairs(list) do
    if model[s.id] then
      errors[#errors + 1] = s.id .. " already_started"
    elseif s.start[3][1].refuses then
      errors[#errors + 1] = s.id .. " refused"
    else
      started[#started + 1] = s.id
    end
    if not model[s.id] then starts = starts + 1 end
  end
  local rollback = options.on_failure == "rollback" and #errors > #there
  local got, wrong = {}, {}
  for i, entry in ipairs(result.started) do got[i] = entry.id end
  for i, entry in ipairs(result.errors) do
    wrong[i] = entry.id .. " " .. tostring(entry.reason)
    if entry.reason == "already_started" then assert.equal(hub:get_pid(entry.id), entry.pid) end
    assert.equal(phub.node.self(), entry.node)
  end
  table.sort(errors)
  table.sort(wrong)
  assert.same(started, got) -- in the order asked
  assert.same(errors, wrong)
  assert.equal(#errors == 0 and "ok" or "error", result.status)
  assert.equal(rollback, result.rollback)
  local list_, refusal = result:format()
  if #errors == 0 then assert.same(result.started, list_) else assert.equal("start_failed", refusal.code) end
  if not rollback then
    for _, s in ipairs(list) do
      if not model[s.id] and not s.start[3][1].refuses then model[s.id] = { spec = s, metadata = options.metadata } end
    end
  end
  return ("start %s: %d, %d%s"):format(table.concat(wanted, " "), #started, #errors, rollback and ", rolled back" or "")
end

function deeds.stop(hub, model)
  local wanted = ids(math.random(4))
  local result = assert(phub.stop_children(hub, wanted, { awaitable = true })):await()
  local stopped, errors, got, wrong = {}, {}, {}, {}
  for _, id in ipairs(wanted) do
    local list = model[id] and stopped or errors
    list[#list + 1] = id
    model[id] = nil
  end
  for i, entry in ipairs(result.stopped) do
    got[i] = entry.id
    assert.same({ phub.node.self() }, entry.nodes)
  end
  for i, entry in ipairs(result.errors) do
    wrong[i] = entry.id
    assert.equal("not_found", entry.reason)
  end
  assert.same(stopped, got)
  table.sort(errors)
  table.sort(wrong)
  assert.same(errors, wrong)
  assert.equal(#errors == 0 and "ok" or "error", result.status)
  return "stop " .. table.concat(wanted, " ")
end

-- By itself, or by a signal; a new pid, or nothing, follows.
function deeds.exit(hub, model)
  local id = any(sorted(model))
  if not id or model[id].ends == 3 then return "exit of none" end -- the fourth in five seconds waits
  local pid, reason = assert(hub:get_pid(id)), any { "normal", "shutdown", "odd", "kill" }
  if reason == "kill" then process.kill(pid, "kill") else process.send(pid, reason) end
  local restart = model[id].spec.restart
  local again = restart == "permanent" or restart == "transient" and (reason == "odd" or reason == "kill")
  model[id].ends = (model[id].ends or 0) + 1
  if again then starts = starts + 1 else model[id] = nil end
  inside.soon(function()
    local now = hub:get_pid(id)
    return now ~= pid and (now ~= nil) == again
  end)
  return ("%s (%s) ends by %s"):format(id, restart, reason)
end

local function check(hub, model)
  assert.equal(starts, kids.starts)
  local node, pids, instances = phub.node.self(), {}, {}
  for id in pairs(model) do
    local pid = assert(hub:get_pid(id), id)
    pids[id], instances[id] = pid, { [node] = pid }
  end
  assert.same(pids, hub:process_list "local")
  assert.same(instances, hub:process_list())
  local dump, tagged, children = {}, {}, {}
  for id, child in pairs(model) do
    dump[id] = { spec = child.spec, instances = instances[id], metadata = child.metadata }
    local tag = child.metadata.tag
    if tag then
      tagged[tag] = tagged[tag] or {}
      tagged[tag][id] = instances[id]
    end
    children[#children + 1] = { id = id, pid = pids[id], type = "worker", modules = { "spec.hub_model.kids" } }
    assert.same({ child.spec, instances[id], child.metadata },
      { (hub:child_lookup(id)), select(2, hub:child_lookup(id, { with_metadata = true })) })
    assert.same({ pids[id] }, hub:get_pids(id))
  end
  assert.same(dump, hub:registry_dump())
  for _, tag in ipairs { "x", "y", "\0" } do assert.same(tagged[tag] or {}, hub:tag_query(tag)) end
  local local_children = hub:which_children().children
  local function by_id(a, b) return a.id < b.id end
  table.sort(children, by_id)
  table.sort(local_children, by_id)
  assert.same(children, local_children)
end

describe("a hub of random deeds", function()
  it("answers and reads as the model has it", inside(function()
    for i = 1, ROUNDS do
      math.randomseed(SEED + i)
      local hub = assert(phub.start_link { hub_id = "model" .. i, dsup_max_restarts = 10000 })
      local model, told = {}, {}
      local ok, err = pcall(function()
        for _ = 1, DEEDS do
          told[#told + 1] = any { deeds.start, deeds.start, deeds.stop, deeds.exit, deeds.exit } (hub, model)
          check(hub, model)
        end
      end)
      assert(hub:stop())
      if not ok then error(("seed %d: %s\n%s"):format(SEED + i, tostring(err), table.concat(told, "\n")), 0) end
    end
  end))
end)
