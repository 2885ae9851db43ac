-- On a node: subscribers of a topic, each a gen_server, which count what they hear.
local phub = require "phub"
local measure = require "spec.bench.measure"
local process, topic, gen_server = phub.process, phub.topic, phub.gen_server

local topics = {}

local BATCH = 100
local heard, missed = 0, 0 -- by all subscribers of this node
local wanted, reached = math.huge, nil -- the function that is called once so many were heard

--- Hears a message, as quickly as can be.
local Listener = {}

function Listener.init(name)
  assert(topic.subscribe(name))
  return {}
end

function Listener.handle_info()
  heard = heard + 1
  if heard == wanted then reached() end
end

--- Tells of each batch that all of these have heard.
local Confirmer = {}
local count, behind = 0, {} -- by batch: how many have yet to hear it

function Confirmer.init(name)
  assert(topic.subscribe(name))
  count = count + 1
  return { name = name, heard = 0 }
end

function Confirmer.handle_info(state, message)
  local n = 1
  if message[1] == "topic_missed" then
    n = message[3]
    missed = missed + n
  end
  for _ = 1, n do
    state.heard = state.heard + 1
    local batch = state.heard / BATCH
    if batch % 1 == 0 then
      behind[batch] = (behind[batch] or count) - 1
      if behind[batch] == 0 then
        behind[batch] = nil
        assert(topic.publish(state.name .. " done", batch))
      end
    end
  end
end

--- What no delivery can beat on one core: messages a second if a loop in Lua calls the callback of n subscribers, with a
--- new table each. Not where subscribers run.
function topics.alone(seconds, n)
  local states, hear = {}, Confirmer.handle_info
  for i = 1, n do states[i] = { heard = 0 } end
  return measure.rate(seconds, 1, function()
    for i = 1, n do hear(states[i], { "topic", "some", i }) end
  end, measure.cpu)
end

--- Starts n subscribers, some at a time.
function topics.subscribe(name, n, confirm)
  for i = 1, n do
    assert(gen_server.start(confirm and Confirmer or Listener, name))
    if i % 1000 == 0 then process.yield() end
  end
  collectgarbage()
end

function topics.publish(name)
  local start = measure.now()
  assert(topic.publish(name, "hello"))
  return start
end

--- Waits until so many messages were heard here: the time of the last one, and how long this node has computed.
function topics.heard(n)
  local me, cpu = process.self(), measure.cpu()
  wanted = heard + n
  function reached() process.send(me, { measure.now(), measure.cpu() - cpu }) end
  return table.unpack(process.receive())
end

local batches, confirmed = 0, {} -- published so far; by batch: the nodes that have confirmed it

--- Publishes for so many seconds, at most three batches ahead of the subscribers. Returns the number of messages, and
--- the seconds until all subscribers had received them.
function topics.publish_for(name, seconds)
  local nodes = #phub.node.list() + 1
  assert(topic.subscribe(name .. " done"))
  local before, start = batches, measure.now()
  local function wait_for(batch)
    while (confirmed[batch] or 0) < nodes do
      local done = process.receive()[3]
      confirmed[done] = (confirmed[done] or 0) + 1
    end
  end
  repeat
    for i = 1, BATCH do assert(topic.publish(name, i)) end
    batches = batches + 1
    if batches > 2 then wait_for(batches - 2) end
  until measure.now() - start >= seconds
  wait_for(batches)
  return (batches - before) * BATCH, measure.now() - start
end

--- How many messages were not heard here.
function topics.missed() return missed end

return topics
