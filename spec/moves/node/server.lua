-- The children. Every callback writes to the journal which version of the state it has found, and makes the next one.
local here = require "spec.moves.node.here"
local phub = require "phub"
local plans = require "spec.moves.plan"

local gen_server, process = phub.gen_server, phub.process

local HANG_MS = 130000

local function instance() return tostring(process.self()):match "(%d+)>" .. "@" .. here.name end

local function note(kind, state, message)
  return here.note {
    kind = kind, child = state.id, instance = instance(), version = state.version, writer = state.writer,
    message = message,
  }
end

local function ask(child) here.send(instance(), child.asks, "call", { is_from_child = true }) end

local function subscribe(state, topic, info)
  state.infos[topic] = info
  phub.topic.subscribe(topic, { info = info, limit = 100000 })
end

-- ---- What a message asks for. `waits` run before the state changes, so an interrupted callback has had no effect.

local waits, effects = {}, {}

function waits.work(_, message) process.sleep(message.ms) end

function waits.ask(state) ask(here.plan.children[state.id]) end

function effects.set_timer(_, message) gen_server.timer(message.name, message.ms, { every = message.every }) end

function effects.cancel_timer(_, message, entry) entry.was_running = gen_server.cancel_timer(message.name) ~= false end

function effects.stay(state, message)
  effects.set_timer(state, message)
  process.stay(true)
end

function effects.timer(_, message)
  if message.name == "release" then process.stay(false) end
end

function effects.subscribe(state, message) subscribe(state, message.topic, message.info) end

function effects.unsubscribe(state, message)
  state.infos[message.topic] = nil
  phub.topic.unsubscribe(message.topic)
end

function effects.approve(_, message)
  gen_server.reply(message.from, { key = message.approves })
  message.from = nil -- the journal leaves the node
end

local function handle(state, message)
  local entry = note("callback", state, message)
  if waits[message.op] then waits[message.op](state, message) end
  state.version = state.version + 1
  state.writer = instance()
  entry.ended = process.now()
  if effects[message.op] then effects[message.op](state, message, entry) end
end

-- ---- Callbacks

local server = {}

local revisions = {} -- of the spec, by instance

function server.init(args)
  local id, revision = args.id, args.revision
  local child = here.plan.children[id]
  local state = { id = id, version = 0, born = process.now(), infos = {} }
  note("init", state).revision = revision
  revisions[instance()] = revision
  process.trap_exit(child.traps or false)
  here.delay "init"
  if here.plan.pace and here.trouble() == "start" then error "trouble" end
  if child.first_ms then gen_server.timer("first", child.first_ms) end
  if child.tick_ms then gen_server.timer("tick", child.tick_ms, { every = true }) end
  if child.init_topic then subscribe(state, "init_topic", 0) end
  if child.announces then process.send("greeter", process.self()) end
  return state
end

function server.handle_call(state, message, from)
  handle(state, message)
  if message.op ~= "defer" then
    return { key = message.key, born = state.born, infos = state.infos, revision = revisions[instance()] }
  end
  process.send_after(message.ms, process.self(), { op = "approve", from = from, approves = message.key })
  return gen_server.noreply
end

server.handle_cast = handle

function server.handle_info(state, message)
  local tag, name, value = table.unpack(message)
  if tag == "timer" then message = { op = tag, name = name } end
  if tag == "topic" then message = { op = tag, topic = name, publisher = value.publisher, serial = value.serial } end
  if tag == "topic_missed" then message = { op = tag, topic = name } end
  handle(state, message)
end

function server.terminate(state)
  local child, entry = here.plan.children[state.id], note("terminate", state)
  local _ <close> = setmetatable({}, { __close = function() entry.exited = process.now() end }) -- also if killed
  local has_service = here.has_clients -- a static child may move before its service has started
  if child.asks and has_service and state.version > 0 then ask(child) end
  here.delay "terminate"
  if child.terminate_ms then process.sleep(child.terminate_ms) end
  entry.ended = process.now()
end

local converting = {}
for name, callback in pairs(server) do converting[name] = callback end

function converting.prepare_handover_state(state)
  here.delay "prepare"
  local would_crash = here.plan.children[state.id].durable
  if here.trouble() == "prepare" and not would_crash then error "trouble" end
  return { wrapped = state, ballast = here.plan.ballast and ("x"):rep(here.plan.ballast) }
end

function converting.alter_handover_state(_, handed)
  here.delay "alter"
  if here.trouble() == "slow_alter" then process.sleep(math.random(2) == 1 and 200 or 3500) end
  if here.trouble() == "alter" then error "trouble" end
  return handed.wrapped
end

--- A child that is no server hands over its state by messages.
local function run_process(state)
  while true do
    local message = process.receive()
    if message[2] == "send_handover_state" then
      local handed = converting.prepare_handover_state(state)
      process.send(message[3], { "process_hub", "handover", message[4], { state = handed } })
    elseif message[2] == "handover" then
      local handed, options = message[4].state, message[4].opts
      -- An error after the end of the move would be an ordinary crash.
      state = options.confirm_handover and converting.alter_handover_state(state, handed) or handed.wrapped
      process.send(options.confirmation_receiver, { "process_hub", "handover_confirmed", message[3] })
    elseif message.request then
      handle(state, message.request)
      if message.caller then process.send(message.caller, { key = message.request.key }) end
    end
  end
end

local function start_process(id)
  here.delay "init"
  if here.trouble() == "start" then return nil, "trouble" end
  return process.spawn_link(run_process, { id = id, version = 0 })
end

local has_started = {} -- on this node, by id

--- Takes longer than the limit of a start, but ends where there is none.
local function hang(id)
  local entry = here.note { kind = "hang", child = id }
  process.sleep(HANG_MS)
  entry.ended = process.now()
end

---@param revision? integer|"broken"  an update's
local function start(id, revision)
  if revision == "broken" then return nil, "broken" end
  local child = here.plan.children[id]
  local requires = plans.requires_of(here.plan, child, revision)
  local is_misplaced = requires and phub.node.labels().group ~= requires.group
  if is_misplaced then here.note { kind = "misplaced", child = id } end
  if child.is_process then return start_process(id) end
  local trouble = not child.is_service and not here.plan.pace and here.trouble()
  if trouble == "start" then return nil, "trouble" end
  local is_new_here = not has_started[id]
  has_started[id] = true
  if trouble == "hang" and is_new_here then hang(id) end
  if type(trouble) == "number" then process.sleep(trouble) end
  local pid, err = gen_server.start_link(child.converts and converting or server, { id = id, revision = revision })
  if child.start_waits_ms then process.sleep(child.start_waits_ms) end
  for _ = 1, child.start_retries and 6 or 0 do process.sleep(200) end
  return pid, err
end

return { start = start }
