-- The processes of a node that send to the children: one client for each busy child, two publishers and a greeter.
local draw = require "spec.plain.draw"
local here = require "spec.moves.node.here"
local phub = require "phub"

local process = phub.process

local IDLE_PAUSE_MS = 400
local STRAINED_PAUSE_MS = 4000 -- such a history lasts for minutes

local clients = { hurry_until = 0 }

local function timer_name() return draw.pick("a", "b", "first") end

local function set_timer(ms, every) return { op = "set_timer", name = timer_name(), ms = ms, every = every } end

-- { the habit of the child that it needs, its percentage, the message }
local MESSAGES = {
  { "work_ms", 3, function(child) return { op = "work", ms = math.random(child.work_ms) } end },
  { "stays", 1, function() return { op = "stay", name = "release", ms = math.random(1500) } end },
  { "later_topics", 2, function() return { op = "subscribe", topic = "room", info = math.random(2) } end },
  { "later_topics", 1, function() return { op = "unsubscribe", topic = "room" } end },
  { "changes_info", 1, function(child)
    return child.init_topic and { op = "subscribe", topic = "init_topic", info = math.random(2) } or {}
  end },
  { "asks", 7, function() return { op = "ask" } end },
  { "defers", 20, function() return { op = "defer", ms = math.random(0, 10) } end },
  { "sets_timers", 1, function() return { op = "cancel_timer", name = timer_name() } end },
  { "sets_timers", 1, function() return set_timer(math.random(200, 900), true) end },
  { "sets_timers", 3, function() return set_timer(draw.pick(0, 5, 50, 500, 3000), false) end },
}

local function draw_message(child)
  local roll = math.random(100)
  for _, candidate in ipairs(MESSAGES) do
    local habit, percentage, make = table.unpack(candidate)
    roll = roll - percentage
    if roll <= 0 then return child[habit] and make(child) or {} end
  end
  return {}
end

local function pause(hurried_ms)
  local idle_ms = here.plan.pace and STRAINED_PAUSE_MS or IDLE_PAUSE_MS
  process.sleep(math.random(0, process.now() < clients.hurry_until and hurried_ms or idle_ms))
end

local function send_to(id)
  while not clients.is_stopped and phub.is_alive "main" do
    local message = draw_message(here.plan.children[id])
    local how = message.op == "defer" and "call" or draw.pick("call", "cast", "cast", "send")
    if here.plan.pace then how = "call" end -- only acknowledged writes count
    here.send(("%s to %s"):format(here.name, id), id, how, message)
    pause(12)
  end
end

local function publish(topic)
  local entry = here.note { kind = "published", topic = topic, count = 0 }
  while not clients.is_stopped and not here.is_leaving do
    entry.count = entry.count + 1
    phub.topic.publish(topic, { publisher = here.name, serial = entry.count })
    pause(40)
  end
end

--- Sends a message to the pid of each instance that announces itself, and so before the instance has its state.
function clients.start_greeter()
  assert(process.register("greeter", process.spawn(function()
    while true do process.send(process.receive(), { op = "greet" }) end
  end)))
end

function clients.start()
  here.has_clients = true
  for _, id in ipairs(here.plan.busy) do process.spawn(send_to, id) end
  process.spawn(publish, "init_topic")
  process.spawn(publish, "later_topics")
end

return clients
