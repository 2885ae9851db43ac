-- Processes, messages, timers, servers, supervisors, futures and topics on one node.
local phub = require "phub"
local counter = require "spec.bench.breadth.counter"
local timing = require "spec.bench.breadth.timing"

local process, gen_server, future, topic = phub.process, phub.gen_server, phub.future, phub.topic
local once, often, list_of = timing.once, timing.often, timing.list_of

local function consume()
  while true do process.receive() end
end

-- Times `fn(item)` for each item, and returns the results.
local function each(what, items, fn)
  local results = {}
  once(what, #items, function()
    for i = 1, #items do results[i] = fn(items[i]) or false end
  end)
  return results
end

local function processes(n)
  local names = list_of(n, counter.id)
  local pids = each("spawn", names, function() return process.spawn(consume) end)
  process.yield()
  each("demonitor", each("monitor", pids, process.monitor), process.demonitor)
  each("link", pids, process.link)
  each("unlink", pids, process.unlink)
  each("alive", pids, process.alive)
  each("info", table.move(pids, 1, 500, 1, {}), process.info)
  once("register", n, function()
    for i = 1, n do process.register(names[i], pids[i]) end
  end)
  each("whereis", names, process.whereis)
  each("unregister", names, process.unregister)
  often("list", n, process.list)
  often("undisturbed, a call", 1, function() process.undisturbed(math.abs, 1) end)
  often("node.self and node.list, a call", 1, function() return phub.node.self(), phub.node.list() end)
  process.trap_exit(true)
  for _, pid in ipairs(pids) do
    process.link(pid)
    process.monitor(pid)
  end
  once("kill, with EXIT and DOWN", n, function()
    for _, pid in ipairs(pids) do process.kill(pid, "kill") end
    for _ = 1, 2 * n do process.receive() end
  end)
  phub.log_to(function() end)
  once("a crash, of a tenth", n // 10, function()
    for _ = 1, n // 10 do
      process.spawn_monitor(error, "failure")
      process.receive()
    end
  end)
  timing.erlang("processes", n)
end

local function mailbox(n)
  local me, server = process.self(), assert(gen_server.start(counter))
  local function is_reply(message) return message[1] == "reply" end
  once("send", n, function()
    for i = 1, n do process.send(me, { "job", i, { name = "ann", items = { 1, 2, 3 } } }) end
  end)
  often("a message that receive(match) skips", n, function()
    process.send(me, { "reply" })
    process.receive(is_reply)
  end)
  often("gen_server.call, a call", 1, function() gen_server.call(server, 1) end)
  often("gen_server.get_state, a call", 1, function() gen_server.get_state(server) end)
  often("future.async and await, a call", 1, function() future.async(math.abs, 1):await() end)
  often("demonitor of a process that has exited, a call", 1, function()
    local _, ref = process.spawn_monitor(math.abs, 1)
    process.yield()
    process.demonitor(ref)
  end)
  often("info, a call", 1, function() process.info(me) end)
  once("receive", n, function()
    for _ = 1, n do process.receive() end
  end)
end

local function messages(n)
  local me, map = process.self(), {}
  local function copy(value)
    if type(value) ~= "table" then return value end
    local result = {}
    for key, item in timing.original.next, value do result[key] = copy(item) end
    return result
  end
  for i = 1, n do map["key" .. i] = i end
  local records = list_of(n // 4, function(i) return { id = i, name = "user" .. i, is_active = true } end)
  for _, shape in ipairs { { "integers", list_of(n, math.abs) }, { "a map", map }, { "records", records } } do
    often("send and receive " .. shape[1], n, function()
      process.send(me, shape[2])
      process.receive()
    end)
    timing.baseline("send and receive " .. shape[1], "a copy in Lua", n, function() copy(shape[2]) end)
    often("offload " .. shape[1], n, function() process.offload("table", "pack", shape[2]) end)
  end
end

local function timers(n)
  local me = process.self()
  local delays = list_of(n, function(i) return 60000 + i * 7919 % 60000 end)
  each("cancel_timer", each("send_after", delays, function(ms) return process.send_after(ms, me, 1) end),
    process.cancel_timer)
  once("send_after that fires", n, function()
    for i = 1, n do process.send_after(i % 20, me, i) end
    for _ = 1, n do process.receive() end
  end)
  local all_fired, server = future.new(), { init = counter.init }
  function server.handle_call(_, ms)
    for i = 1, n do
      if ms then gen_server.timer("cart" .. i, ms + i % 20) else gen_server.cancel_timer("cart" .. i) end
    end
  end
  function server.handle_info(state)
    state.n = state.n + 1
    if state.n == n then all_fired:resolve(true) end
  end
  local pid = assert(gen_server.start(server))
  once("gen_server.timer", n, function() gen_server.call(pid, 60000, 60000) end)
  once("gen_server.timer that replaces one", n, function() gen_server.call(pid, 70000, 60000) end)
  once("gen_server.cancel_timer", n, function() gen_server.call(pid, false, 60000) end)
  once("gen_server.timer that fires", n, function()
    gen_server.call(pid, 0, 60000)
    all_fired:await()
  end)
  timing.erlang("timers", n)
end

local function servers(n)
  local numbers = list_of(n, math.abs)
  local pids = each("start", numbers, function() return assert(gen_server.start(counter)) end)
  each("start with a table of closures", numbers, function(i)
    return assert(gen_server.start { init = function() return { n = i } end, handle_call = function() return i end })
  end)
  each("cast", pids, function(pid) gen_server.cast(pid, 1) end)
  each("call", pids, function(pid) gen_server.call(pid, 1) end)
  each("stop", pids, gen_server.stop)
  local waiting = {}
  local late = assert(gen_server.start { init = counter.init, handle_call = function(_, _, from)
    table.insert(waiting, from)
    for i = #waiting == n and n or 0, 1, -1 do gen_server.reply(waiting[i], true) end
    return gen_server.noreply
  end })
  local function call_all(pid, ms)
    local function call() return gen_server.call(pid, 1, ms) or true end
    assert(future.all(list_of(n, function() return future.async(call) end)))
  end
  once("calls at once, with deferred replies", n, function() call_all(late, 60000) end)
  local stuck = assert(gen_server.start { init = counter.init, handle_call = function() process.sleep(3600000) end })
  once("calls at once that time out", n, function() call_all(stuck, 10) end)
end

local function supervision(n)
  local supervisor = phub.supervisor
  local specs = list_of(n, function(i) return { id = counter.id(i), start = counter.start } end)
  local sup = assert(supervisor.start_link { max_restarts = 1000000 })
  local pids = each("start_child", specs, function(spec) return assert(supervisor.start_child(sup, spec)) end)
  often("count_children, a call", 1, function() supervisor.count_children(sup) end)
  often("which_children", n, function() supervisor.which_children(sup) end)
  once("all children crash and restart", n, function()
    for _, pid in ipairs(pids) do process.kill(pid, "kill") end
    process.yield()
    supervisor.count_children(sup)
  end)
  for _, name in ipairs { "terminate_child", "restart_child" } do
    each(name, specs, function(spec) assert(supervisor[name](sup, spec.id)) end)
  end
  each("terminate_child and delete_child", specs, function(spec)
    assert(supervisor.terminate_child(sup, spec.id) and supervisor.delete_child(sup, spec.id))
  end)
  once("start_link", n, function()
    sup = assert(supervisor.start_link { strategy = "one_for_all", children = specs })
  end)
  local first = supervisor.which_children(sup)[1].pid
  once("a restart of one_for_all", n, function()
    process.kill(first, "kill")
    process.yield()
    supervisor.count_children(sup)
  end)
  once("stop", n, function() gen_server.stop(sup) end)
  timing.erlang("supervisor", n)
end

local function futures(n)
  local function settle_backwards(wait, verb)
    local all = list_of(n, function() return future.new() end)
    process.spawn(function()
      for i = n, 1, -1 do
        all[i][verb](all[i], i)
        process.yield()
      end
    end)
    wait(all)
  end
  once("all, resolved one by one", n, function() settle_backwards(future.all, "resolve") end)
  once("any, rejected one by one", n, function() settle_backwards(future.any, "reject") end)
  once("async and all", n, function()
    assert(future.all(list_of(n, function(i) return future.async(math.abs, i) end)))
  end)
  often("async and await, a call", 1, function() future.async(math.abs, 1):await() end)
  timing.baseline("async and await, a call", "spawn_monitor", 1, function()
    process.spawn_monitor(math.abs, 1)
    process.receive()
  end)
  local shared, left, all_done = future.new(), n, future.new()
  local function count()
    left = left - 1
    if left == 0 then all_done:resolve(true) end
  end
  once("on_done of one future", n, function()
    for _ = 1, n do shared:on_done(count) end
    shared:resolve(1)
    all_done:await()
  end)
  local pending = future.new()
  once("any with a future that stays pending", n, function()
    for i = 1, n do future.any { pending, future.async(math.abs, i) } end
  end)
  once("offload, all at once", n, function()
    assert(future.all(list_of(n, function() return future.async(process.offload, "string", "rep", "ab", 3) end)))
  end)
end

local function topics(n)
  local received = 0
  local function guest(name, options)
    topic.subscribe(name, options)
    while process.receive() do received = received + 1 end
  end
  local function enter(count, name, has_presence)
    return list_of(count, function(i)
      local pid = process.spawn(guest, name, { info = { id = i }, presence = has_presence })
      process.yield()
      return pid
    end)
  end
  local function leave(pids)
    for _, pid in ipairs(pids) do
      process.kill(pid, "kill")
      process.yield()
    end
  end
  local pids
  once("subscribe", n, function() pids = enter(n, "room") end)
  often("publish, for a subscriber", n, function()
    received = 0
    topic.publish("room", { text = "hello" })
    while received < n do process.sleep(1) end
  end)
  often("subscribers", n, function() topic.subscribers "room" end)
  once("subscribers exit", n, function() leave(pids) end)
  local names = list_of(n, counter.id)
  each("subscribe to many topics", names, topic.subscribe)
  each("publish to each, and receive", names, function(name) return topic.publish(name, 1) and process.receive() end)
  each("unsubscribe", names, topic.unsubscribe)
  local guests = n // 20
  local notices = guests * (guests - 1) / 2
  once("presence of a twentieth: topic_joined", notices, function() pids = enter(guests, "hall", true) end)
  once("presence of a twentieth: topic_left", notices, function() leave(pids) end)
end

return {
  { name = "processes", counts = "processes", size = 5000, run = processes },
  { name = "mailbox", counts = "unread messages", size = 1000, run = mailbox },
  { name = "messages", counts = "values in a message", size = 1000, run = messages },
  { name = "timers", counts = "timers", size = 10000, run = timers },
  { name = "servers", counts = "servers or callers", size = 2000, run = servers },
  { name = "supervisor", counts = "children", size = 2000, run = supervision },
  { name = "futures", counts = "futures", size = 2000, run = futures },
  { name = "topics", counts = "subscribers", size = 2000, run = topics },
}
