-- The program of each node: a hub of diaries, whose callbacks can be slow or failing.
local phub = require "phub"

local gen_server, process, strategy = phub.gen_server, phub.process, phub.strategy

local CALL_MS, TICK_MS = 20000, 10000

local application = {}

local delays = {} -- by callback: the most ms that it takes
local outages = {} -- by callback: until when it raises an error

local function enter(callback)
  if delays[callback] then process.sleep(math.random(0, delays[callback])) end
  if process.now() < (outages[callback] or 0) then error(callback .. " is out of order", 0) end
end

-- ---- Diaries

local server = {}

function server.init()
  process.trap_exit(true)
  enter "init"
  return { entries = {} }
end

function server.prepare_handover_state(diary)
  enter "prepare"
  return diary
end

function server.alter_handover_state(_, diary)
  enter "alter"
  return diary
end

function server.terminate() enter "terminate" end

local function answer(diary, request)
  if request.entry then table.insert(diary.entries, request.entry) end
  process.send(request.from, { request = request.number, diary = not request.entry and diary })
end

function server.handle_info(diary, message)
  if message[1] == "timer" then diary.ticked_at = os.time() end
  if message[1] == "topic" then diary.news = message[3] end
  if message.entry == "opened" then
    gen_server.timer("tick", TICK_MS, { every = true })
    phub.topic.subscribe "news"
  end
  if message.stays ~= nil then process.stay(message.stays) end
  if message.from then answer(diary, message) end
end

function application.start_server() return gen_server.start_link(server) end

local function run_plain()
  local diary = { entries = {} }
  while true do
    local message = process.receive()
    if message[2] == "send_handover_state" then
      enter "prepare"
      process.send(message[3], { "process_hub", "handover", message[4], { state = diary } })
    elseif message[2] == "handover" then
      local options = message[4].opts
      if options.confirm_handover then enter "alter" end -- an error after the move's end would be an ordinary crash
      diary = message[4].state
      process.send(options.confirmation_receiver, { "process_hub", "handover_confirmed", message[3] })
    elseif message.from then
      answer(diary, message)
    end
  end
end

function application.start_plain()
  enter "init"
  return process.spawn_link(run_plain)
end

-- ---- Requests

local requests = 0

local function ask(id, request)
  requests = requests + 1
  request.number = requests
  request.from = process.self()
  if not phub.send("h", id, request) then return nil end
  return process.receive(function(reply) return reply.request == request.number end, CALL_MS)
end

--- An id begins with the kind of its process: "server" or "plain".
function application.open(ids)
  for _, id in ipairs(ids) do
    local spec = { id = id, start = { "spec.handover.application", "start_" .. id:match "^%a+" } }
    assert(phub.start_child("h", spec, { awaitable = true }):await().status == "ok")
    assert(ask(id, { entry = "opened" }))
  end
end

--- Returns the diaries that answer, by id. A server's says whether its timer and its subscription work.
function application.read(ids)
  local began = os.time()
  phub.topic.publish("news", began)
  process.sleep(TICK_MS + 1000)
  local diaries = {}
  for _, id in ipairs(ids) do
    local diary = (ask(id, {}) or {}).diary
    diaries[id] = diary and {
      entries = diary.entries, has_timer = (diary.ticked_at or 0) >= began, is_subscribed = diary.news == began,
    }
  end
  return diaries
end

-- ---- The node

function application.start(settings)
  local replication = { replication_factor = settings.replicas, replication_model = "active_passive" }
  assert(phub.start_link {
    hub_id = "h",
    dsup_shutdown_timeout = settings.stop_ms,
    migration_strategy = strategy.migration[settings.migration] {
      handover = true, confirm_handover = settings.confirms or nil, handover_data_wait = settings.data_wait,
    },
    redundancy_strategy = (settings.replicas or 1) > 1 and strategy.redundancy.replication(replication) or nil,
  })
end

function application.set_delays(given) delays = given end

function application.break_callback(callback, ms) outages[callback] = process.now() + ms end

return application
