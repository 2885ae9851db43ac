-- The operations whose instructions are counted. They run on simulated nodes, where nothing depends on real
-- time, on the kernel's scheduler or on a random seed.
local phub = require "phub"

local CHILD = "spec.bench.child"
local CALLERS, SUBSCRIBERS = 200, 1000

---@class instructions.operation
---@field name string
---@field counter? "request"|"http"  of spec/app/instructions/counters.lua; without one, perform.lua uses `nodes`, `prepare` and `run`
---@field tolerance? number
---@field nodes? integer
---@field count integer  how often it is done
---@field prepare? fun(count: integer): any  runs on the first node, and is not counted
---@field run? fun(count: integer, prepared: any)  runs on the first node

local function await_start(specs)
  assert(assert(phub.start_children("h", specs, { awaitable = true })):await().status == "ok")
end

-- Starts children with states of 1 KB, and returns the ids of those that run on this node, or on the others.
local function start_children(count, is_durable, is_local)
  local specs, ids = require(CHILD).specs(1, count), {}
  for _, spec in ipairs(specs) do spec.durable, spec.start[3] = is_durable, { ("x"):rep(1024) } end
  await_start(specs)
  for _, spec in ipairs(specs) do
    if (phub.get_pid("h", spec.id).node == phub.node.self()) == is_local then ids[#ids + 1] = spec.id end
  end
  return ids
end

local function call_first(count, ids)
  local call, id = phub.call, ids[1]
  for _ = 1, count do assert(call("h", id, 1)) end
end

local function call_concurrently(count, ids)
  local self = phub.process.self()
  for i = 1, CALLERS do
    phub.process.spawn_link(function()
      call_first(count // CALLERS, { ids[i % #ids + 1] })
      phub.process.send(self, "done")
    end)
  end
  for _ = 1, CALLERS do phub.process.receive() end
end

local function server_calls(message)
  return function(count)
    local echo = { init = function() return {} end, handle_call = function(_, value) return value end }
    local call, server = phub.gen_server.call, assert(phub.gen_server.start(echo))
    for _ = 1, count do assert(call(server, message)) end
  end
end

local function subscribe()
  local subscriber = {}
  function subscriber.init() return { count = 0, subscribed = assert(phub.topic.subscribe "news") } end
  function subscriber.handle_info(state) state.count = state.count + 1 end
  function subscriber.handle_call(state) return state.count end
  local last
  for _ = 1, SUBSCRIBERS do last = assert(phub.gen_server.start(subscriber)) end
  return last
end

local function publish(count, last)
  for i = 1, count // SUBSCRIBERS do assert(phub.topic.publish("news", i)) end
  repeat phub.process.sleep(1) until phub.gen_server.call(last, "count") == count // SUBSCRIBERS
end

---@type instructions.operation[]
return {
  { name = "local_call", nodes = 1, count = 10000, run = server_calls(1) },
  { name = "local_call_table", nodes = 1, count = 5000,
    run = server_calls { id = 1, name = "x", list = { 1, 2, 3 } } },
  { name = "local_call_by_id", nodes = 1, count = 10000, run = call_first,
    prepare = function() return start_children(1, false, true) end },
  { name = "remote_call", nodes = 2, count = 2000, run = call_first,
    prepare = function() return start_children(30, false, false) end },
  { name = "durable_call", nodes = 3, count = 1000, run = call_first,
    prepare = function() return start_children(30, true, true) end },
  { name = "durable_call_200", nodes = 3, count = 15 * CALLERS, run = call_concurrently,
    prepare = function() return start_children(3 * CALLERS, true, true) end },
  { name = "start", nodes = 3, count = 2000, run = function(count) await_start(require(CHILD).specs(1, count)) end },
  { name = "topic_delivery", nodes = 1, count = 30 * SUBSCRIBERS, prepare = subscribe, run = publish },
}
