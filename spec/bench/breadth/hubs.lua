-- The functions of a hub on one node.
local phub = require "phub"
local counter = require "spec.bench.breadth.counter"
local timing = require "spec.bench.breadth.timing"

local once, often, list_of = timing.once, timing.often, timing.list_of
local AWAIT, await = counter.AWAIT, counter.await

local function nothing() end

local function starts(n)
  local hub = assert(phub.start_link { hub_id = "h" })
  local specs, ids = list_of(n, counter.spec), list_of(n, counter.id)
  phub.log_to(nothing)
  once("start_child, all under way at once", n, function()
    assert(phub.future.all(list_of(n, function(i) return assert(hub:start_child(specs[i], AWAIT)) end)))
  end)
  once("stop_child, all under way at once", n, function()
    assert(phub.future.all(list_of(n, function(i) return assert(hub:stop_child(ids[i], AWAIT)) end)))
  end)
  once("starts and stops of one id, queued", n, function()
    for _ = 1, n do
      hub:start_child(specs[1], { check_existing = false })
      hub:stop_child(ids[1])
    end
    await(hub:start_child(specs[1], AWAIT))
  end)
  await(hub:stop_child(ids[1], AWAIT))
  package.loaded.refusing = { start = function() return nil, "no" end }
  local failing = list_of(n, function(i) return { id = "failing" .. i, start = { "refusing", "start" } } end)
  once("start_children that all fail", n, function()
    assert(#hub:start_children(failing, AWAIT):await().errors == n)
  end)
  once("start_children with a rollback", n, function()
    local all = table.move(specs, 1, n, 2, { failing[1] })
    assert(hub:start_children(all, { awaitable = true, on_failure = "rollback", timeout = 600000 }):await().rollback)
  end)
  local result
  once("start_children", n, function() result = await(hub:start_children(specs, AWAIT)) end)
  for _, name in ipairs { "pids", "nodes" } do
    often("start_result." .. name, n, function() assert(phub.start_result[name](result)) end)
  end
  once("restart_child", 100, function()
    for i = 1, 100 do assert(hub:restart_child(ids[i])) end
  end)
  once("all children crash and restart", n, function()
    for _, pid in pairs(hub:process_list "local") do phub.process.kill(pid, "kill") end
    for _, id in ipairs(ids) do assert(hub:call(id, 1, 60000)) end
  end)
  once("stop_children", n, function() result = await(hub:stop_children(ids, AWAIT)) end)
  often("stop_result.format, a call", 1, function() assert(phub.stop_result.format(result)) end)
  once("start_link with static children", n, function()
    hub = assert(phub.start_link { hub_id = "static", child_specs = specs })
    while not hub:get_pid(ids[n]) do phub.process.sleep(5) end
  end)
  once("stop of the hub", n, function() assert(hub:stop()) end)
end

local function lookups(n)
  local hub, metadata = assert(phub.start_link { hub_id = "h" }), {}
  for i = 1, n do
    local is_rare = i <= 10 or nil
    metadata[counter.id(i)] = { tag = is_rare and "few" or "many", notes = list_of(20, tostring), rare = is_rare }
  end
  once("start_children with metadata", n, function()
    local options = { awaitable = true, timeout = 60000, child_metadata = metadata }
    await(hub:start_children(list_of(n, counter.spec), options))
  end)
  local id, digest = counter.id(n // 2), hub:sync_digest()
  for _, name in ipairs { "get_pid", "get_pids", "child_lookup" } do
    often(name .. ", a call", 1, function() assert(hub[name](hub, id)) end)
  end
  often("call, a call", 1, function() assert(hub:call(id, 1)) end)
  often("cast and send, a pair", 100, function()
    for _ = 1, 100 do assert(hub:cast(id, 1) and hub:send(id, 1)) end
    hub:call(id, 1)
  end)
  often("is_alive, is_locked, is_partitioned and nodes", 1, function()
    return hub:is_alive(), hub:is_locked(), hub:is_partitioned(), hub:nodes()
  end)
  often("tag_query with 10 matches, a call", 1, function() hub:tag_query "few" end)
  often("metadata_query with 10 matches", n, function() hub:metadata_query "rare" end)
  for _, name in ipairs { "process_list", "process_registry", "registry_dump", "which_children", "sync_data" } do
    often(name, n, function() assert(hub[name](hub)) end)
  end
  often("sync_digest, a call", 1, function() hub:sync_digest() end)
  often("sync_data with nothing missing, a call", 1, function() hub:sync_data(digest) end)
  often("metrics, a call", 1, phub.metrics)
end

local function selectors(n)
  local hub, metadata = assert(phub.start_link { hub_id = "h" }), {}
  for i = 1, n do metadata[counter.id(i)] = { tag = i <= 10 and "few" or "many", seats = 0 } end
  await(hub:start_children(list_of(n, counter.spec), { awaitable = true, timeout = 60000, child_metadata = metadata }))
  local MANY = { tag = "many" }
  once("the first page", n, function() assert(hub:children(nil, { limit = 100 })) end)
  often("a page of 100, a call", 1, function() assert(#hub:children(nil, { limit = 100 }) == 100) end)
  often("children", n, function() assert(#hub:children() == n) end)
  often("children by a tag with 10 matches", n, function() assert(#hub:children { tag = "few" } == 10) end)
  often("children by metadata without a match", n, function() assert(hub:children { metadata = { seats = 9 } }) end)
  often("a start, and then a page of 100, a call", 1, function()
    await(hub:start_child(counter.spec(n + 1), AWAIT))
    assert(hub:children(nil, { limit = 100 }))
    await(hub:stop_child(counter.id(n + 1), AWAIT))
  end)
  once("update_children without a change", n, function() assert(hub:update_children(MANY, nothing)) end)
  once("update_children of metadata", n, function()
    assert(hub:update_children(MANY, function(child) child.metadata.seats = 1 end))
  end)
  once("update_children of specs", n, function()
    assert(hub:update_children(MANY, function(child) child.spec.shutdown = 1234 end))
  end)
  once("restart_children", n, function() assert(hub:restart_children(MANY)) end)
  once("stop_children", n, function() await(hub:stop_children(MANY, AWAIT)) end)
end

local function distribution(n)
  local distributor = require "phub.distributor"
  local hub, me = assert(phub.start_link { hub_id = "h" }), phub.node.self()
  local specs, ids = list_of(n, counter.spec), list_of(n, counter.id)
  local entries = list_of(n, function(i) return { spec = specs[i], metadata = { seats = i } } end)
  once("init_children", n, function() await(distributor.init_children(hub, specs, AWAIT)) end)
  often("which_children_local", n, function() assert(#distributor.which_children_local(hub).children == n) end)
  often("which_children_global", n, function() assert(distributor.which_children_global(hub)) end)
  once("children_terminate, one id a call", 200, function()
    for i = 1, 200 do assert(distributor.children_terminate(hub, { ids[i] })[1].result == "ok") end
  end)
  once("children_redist_init, one id a call", 200, function()
    for i = 1, 200 do await(distributor.children_redist_init(hub, me, { entries[i] }, AWAIT)) end
  end)
  once("stop_children", n, function() await(distributor.stop_children(hub, ids, AWAIT)) end)
  once("children_redist_init", n, function() await(distributor.children_redist_init(hub, me, entries, AWAIT)) end)
  once("children_terminate", n, function()
    assert(distributor.children_terminate(hub, ids, nil, { timeout = 60000 })[n].result == "ok")
  end)
end

local function many_hubs(n)
  once("start_link", n, function()
    for i = 1, n do assert(phub.start_link { hub_id = "h" .. i }) end
  end)
  for i = 1, n do assert(phub.call("h" .. i, counter.spec(1), 1)) end
  local last = "h" .. n
  often("call by the hub's id, a call", 2, function()
    assert(phub.call("h1", "child-1", 1) and phub.call(last, "child-1", 1))
  end)
  often("start and stop of a child, a pair", 1, function()
    await(phub.start_child(last, counter.spec(2), AWAIT))
    await(phub.stop_child(last, "child-2", AWAIT))
  end)
  often("metrics", n, phub.metrics)
  once("stop", n, function()
    for i = 1, n do phub.stop("h" .. i) end
  end)
end

local function hooks(n)
  local specs, ids = list_of(n, counter.spec), list_of(n, counter.id)
  local function start_and_stop(id, handlers)
    local hub = assert(phub.start_link { hub_id = id, hooks = handlers })
    local seconds = timing.cost(function()
      await(hub:start_children(specs, AWAIT))
      await(hub:stop_children(ids, AWAIT))
    end)
    hub:stop()
    return seconds / n
  end
  local plain = start_and_stop "plain"
  for _, key in ipairs { "pre_children_start", "post_children_start", "registry_pid_inserted", "child_data_alter" } do
    local handler = { id = "same", fn = function(data) return data end }
    timing.report("start and stop with " .. key, start_and_stop(key, { [phub.hook[key]] = { handler } }))
    timing.report("start and stop with " .. key, plain, "no hook")
  end
end

local function handlers(n)
  local manager, hub = require "phub.hook_manager", assert(phub.start_link { hub_id = "h" })
  local function same(data) return data end
  once("register_handler", n, function()
    for i = 1, n do assert(manager.register_handler(hub, "custom", { id = "h" .. i, fn = same, p = i % 7 })) end
  end)
  often("registered_handlers", n, function() manager.registered_handlers(hub, "custom") end)
  often("dispatch_hook", n, function() manager.dispatch_hook(hub, "custom", { 1 }) end)
  often("dispatch_alter_hook", n, function() manager.dispatch_alter_hook(hub, "custom", { 1 }) end)
  once("cancel_handler", n, function()
    for i = 1, n do manager.cancel_handler(hub, "custom", "h" .. i) end
  end)
end

local function programs(n)
  local hub = assert(phub.start_link { hub_id = "h" })
  local specs = list_of(n, function(i) return phub.os_process.spec { id = counter.id(i), cmd = { "sleep", "600" } } end)
  once("start, in the node", n, function() await(hub:start_children(specs, AWAIT)) end)
  often("signal", n, function()
    for i = 1, n do assert(phub.os_process.signal(hub, counter.id(i), "CONT")) end
  end)
  once("stop, in the node", n, function() await(hub:stop_children(list_of(n, counter.id), AWAIT)) end)
  local lines, all_read = n * 500, phub.future.new()
  local reader = { init = counter.init }
  function reader.start() return phub.gen_server.start_link(reader) end
  function reader.handle_info(state)
    state.n = state.n + 1
    if state.n == lines then all_read:resolve(true) end
  end
  package.loaded.reader = reader
  await(hub:start_child({ id = "reader", start = { "reader", "start" } }, AWAIT))
  once("a line of output to a child", lines, function()
    hub:start_child(phub.os_process.spec { id = "seq", cmd = { "sh", "-c", ("seq %d; sleep 600"):format(lines) },
      output = { hub = "h", child = "reader" } })
    assert(all_read:await(60000))
  end)
  hub:stop()
end

return {
  { name = "starts", counts = "children", size = 1000, run = starts },
  { name = "lookups", counts = "children", size = 1000, run = lookups },
  { name = "selectors", counts = "children", size = 1000, run = selectors },
  { name = "distributor", counts = "children", size = 1000, run = distribution },
  { name = "hubs", counts = "hubs", size = 20, run = many_hubs },
  { name = "hooks", counts = "children", size = 1000, run = hooks },
  { name = "handlers", counts = "handlers", size = 10, run = handlers },
  { name = "programs", counts = "programs", size = 10, run = programs },
}
