-- A durable wallet that sleeps, for specs on simulated and real nodes.
local phub = require "phub"
local gen_server, process = phub.gen_server, phub.process

local sleeper = { inits = 0, fired = 0, ends = {} }

local function finish_after(ms, server)
  process.sleep(ms)
  process.send(server, { "timer" })
end

local helper = { init = function(ms) return { process.send_after(ms, process.self(), "end") } end }
function helper.handle_info() return gen_server.stopping "normal" end

--- Ways to begin something that ends after `ms`, and is not saved.
sleeper.begin = {
  send_after = function(ms) return process.send_after(ms, process.self(), { "timer" }) end,
  send_after_by_name = function(ms)
    process.register "sleeper"
    return process.send_after(ms, "sleeper", { "timer" })
  end,
  spawn_link = function(ms) return process.spawn_link(finish_after, ms, process.self()) end,
  spawn_then_link = function(ms) return process.link(process.spawn(finish_after, ms, process.self())) end,
  worker_links = function(ms)
    return process.spawn(function(server)
      process.link(server)
      finish_after(ms, server)
    end, process.self())
  end,
  server = function(ms) return gen_server.start_link(helper, ms) end,
  supervisor = function(ms)
    local pid = phub.supervisor.start_link { children = {} }
    return process.spawn(function() return process.sleep(ms) or process.kill(pid, "kill") end)
  end,
}

function sleeper.start(options) return gen_server.start_link(sleeper, options) end

function sleeper.init(options)
  if not options.uncounted then sleeper.inits = sleeper.inits + 1 end
  process.trap_exit(true)
  if options.begins then sleeper.begin[options.begins](options.ms) end
  if options.tick then gen_server.timer("tick", options.tick, { every = true }) end
  return { sum = 0, fired = 0, casts = {}, linger = options.linger, padding = ("x"):rep(options.bytes or 0) }
end

local requests = {}

function requests.add(state, amount)
  state.sum = state.sum + amount
  return state.sum
end

function requests.get(state) return state end

function requests.alarm(_, ms) return gen_server.timer("alarm", ms) end

function requests.stay(_, on) return process.stay(on) or true end

function requests.subscribe(_, on) return (on and phub.topic.subscribe or phub.topic.unsubscribe) "news" or true end

function requests.work(_, ms) return process.sleep(ms) or true end

function requests.run() return sleeper.action() or true end

function requests.begin(_, what) return sleeper.begin[what.how](what.ms) and true end

function requests.hang() return gen_server.noreply end

function sleeper.handle_call(state, request) return requests[request[1]](state, request[2]) end

function sleeper.handle_cast(state, value) state.casts[#state.casts + 1] = value end

function sleeper.handle_info(state, message)
  if message[1] == "timer" then state.fired, sleeper.fired = state.fired + 1, sleeper.fired + 1 end
end

function sleeper.terminate(state, reason)
  sleeper.ends[1] = reason
  if state.linger then process.sleep(state.linger) end
end

--- Options: `after` (sleep_after), `tick` (a timer that init sets), `linger` (ms in terminate), `bytes` of padding,
--- `uncounted` (in `inits`), `begins` and `ms` (init calls that function of sleeper.begin).
function sleeper.spec(id, options)
  options = options or {}
  return { id = id, start = { "spec.support.sleeper", "start", { options } }, durable = true,
    sleep_after = options.after or 1000 }
end

--- Starts the hub "h".
function sleeper.start_hub(storage, quorum, observes)
  local tolerance = phub.strategy.partition_tolerance
  assert(phub.start_link {
    hub_id = "h",
    storage = storage or nil,
    runs_children = not observes,
    partition_tolerance_strategy = quorum and
      tolerance.static_quorum { quorum_size = quorum, startup_confirm = true } or nil,
  })
end

function sleeper.call(target, request, argument)
  return assert(phub.call("h", target, { request, argument }, 30000))
end

--- Why the child has no process; nil if it has one.
function sleeper.waiting(id) return (select(4, phub.child_lookup("h", id, { with_metadata = true }))) end

--- Runs fn(1) to fn(count), in so many processes.
function sleeper.each(count, processes, fn)
  local taken, left, failure = 0, processes, nil
  local function take()
    if taken >= count or failure then return nil end
    taken = taken + 1
    return taken
  end
  for _ = 1, processes do
    process.spawn(function()
      for number in process.undisturbed, take do
        local ok, err = pcall(fn, number)
        if not ok then failure = err end
      end
      process.undisturbed(function() left = left - 1 end)
    end)
  end
  while left > 0 do process.sleep(5) end
  if failure then error(tostring(failure), 0) end
end

--- Starts the wallets <prefix>1 to <prefix>count, and adds its number to each one.
function sleeper.open_all(prefix, count, options)
  sleeper.each(count, 500, function(i) sleeper.call(sleeper.spec(prefix .. i, options), "add", i) end)
end

--- Waits until none of them has a process.
function sleeper.await_asleep(prefix, count)
  for i = 1, count do
    while sleeper.waiting(prefix .. i) ~= "asleep" do process.sleep(20) end
  end
end

return sleeper
