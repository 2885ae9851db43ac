-- Sockets with a protocol of their own, for specs. A message "NAME ARGUMENT" runs one of COMMANDS, and others are echoed.
local phub = require "phub"
local actor, future, gateway, process, topic = phub.actor, phub.future, phub.gateway, phub.process, phub.topic

local sockets = {} -- `ws`, by the name in the path
local ends = {}    -- the close codes, likewise
local gates = {}
local uncollected = setmetatable({}, { __mode = "k" })

local function gate(name)
  gates[name] = gates[name] or future.new()
  return gates[name]
end

local Meter = actor("meter", {
  state = { count = 0 }, sleep_after = 1000,
  public = { add = "", total = "", push = "text: string", misuse = "", hold = "" },
})
function Meter:add()
  self.count = self.count + 1
  return self.count
end
function Meter:total() return self.count end
function Meter.push(_, text)
  topic.publish("to/" .. actor.name(), text)
  process.send(sockets[actor.name()].pid, text)
  assert(text ~= "failing")
end
function Meter.misuse()
  local ws = sockets[actor.name()]
  return select(2, pcall(ws.send, ws, "from a method"))
end
function Meter.hold() actor.step("hold", function() return gate "hold":await() end) end

local function outcome(result, err) return tostring(err and err.code or result) end

local COMMANDS = {}
function COMMANDS.who(ws) ws:send(("%s %s %s"):format(ws.user and ws.user.sub, ws.params.name, ws.protocol)) end
function COMMANDS.count(ws)
  ws.state.count = (ws.state.count or 0) + 1
  ws:send(("%d %s"):format(ws.state.count, process.self() == ws.pid))
end
function COMMANDS.close(ws, text) ws:close(tonumber(text:match "^%d+"), text:match " (.*)") end
function COMMANDS.fail() error "the planted bug" end
function COMMANDS.kill(ws) process.kill(ws.pid, "kill") end
function COMMANDS.exit() process.exit "normal" end
function COMMANDS.hang() process.sleep(math.huge) end
function COMMANDS.link(ws) ws.state.linked = process.spawn_link(process.sleep, math.huge) end
function COMMANDS.link_failing() process.spawn_link(process.exit, "planted") end
function COMMANDS.wait(ws, text)
  ws:send "waiting"
  gate(text:match "%S+"):await()
  ws:send "done"
end
function COMMANDS.sleep(ws, ms)
  process.sleep(50) -- during `info`, the reader takes the client's next message
  ws:send "sleeping"
  process.sleep(tonumber(ms))
  ws:send "done"
end
function COMMANDS.receive(ws) ws:send(outcome(process.receive(0))) end
function COMMANDS.tell(ws, text) process.send(ws.pid, { command = text }) end
function COMMANDS.post(ws, text) process.spawn(process.send, ws.pid, { command = text }) end
function COMMANDS.feed(ws) COMMANDS.tell(ws, "feed") end
function COMMANDS.other(_, name) sockets[name]:send "from another socket" end
function COMMANDS.add(ws, key) ws:send(outcome(Meter("shared", { key = key }):add())) end
function COMMANDS.add_own(ws) ws:send(outcome(Meter(ws.params.name):add())) end
function COMMANDS.hold(ws)
  ws:send "holding"
  Meter("shared", { timeout = 60000 }):hold()
end
function COMMANDS.try(ws) ws:send(outcome(Meter("shared", { timeout = 50 }):total())) end
function COMMANDS.await(ws, text) assert(future.async(function() ws.state.run(text) return true end):await()) end
function COMMANDS.async(ws, text) ws.state.job = future.async(function() ws.state.run(text) return "over" end) end
function COMMANDS.job(ws) ws:send(outcome(ws.state.job:await())) end
function COMMANDS.spawn(ws)
  local refusal = future.new()
  process.spawn(function() refusal:resolve(select(2, pcall(ws.send, ws, "from a process"))) end)
  ws:send(refusal:await())
end
function COMMANDS.flood(ws, bytes)
  local text = ("x"):rep(1024):rep(bytes // 1024)
  while ws:send(text) do end
end
function COMMANDS.pieces(ws, count)
  for i = 1, tonumber(count) do assert(ws:send(("%08d"):format(i):rep(8192))) end
end
function COMMANDS.unyieldable(ws, text) text:gsub(".+", ws.state.run) end
function COMMANDS.pile(ws)
  local ballast = ("x"):rep(1024):rep(1024)
  for i = 1, 130 do process.send(ws.pid, ballast .. i) end
  COMMANDS.flood(ws, 60000)
end
function COMMANDS.until_gone(ws)
  while ws:send "there?" do process.sleep(5) end
end
function COMMANDS.large(ws, bytes) ws:send(("x"):rep(1024):rep(bytes // 1024)) end
function COMMANDS.farewell(ws, bytes)
  COMMANDS.large(ws, bytes)
  ws:close()
end
function COMMANDS.mistakes(ws)
  for _, call in ipairs {
    { ws.send, ws, "\xFF" }, { ws.send, ws, 1 }, { ws.send, "text" }, { ws.send_binary, ws, {} },
    { ws.close, ws, 1006 }, { ws.close, ws, "bye" }, { ws.close, ws, 1000, "\xFF" },
    { function() ws:send {} end },
  } do
    ws:send(select(2, pcall(table.unpack(call))))
  end
end
function COMMANDS.on_close(ws, text) ws.state.last = text end
function COMMANDS.note(_, text)
  process.sleep(50)
  gate(text):resolve(true)
  io.stdout:write(("%s %s\n"):format(text, outcome(Meter "shared":add()))):flush()
end

local function run(ws, text)
  local name, argument = text:match "^([%l_]+) ?(.*)$"
  if COMMANDS[name] then return COMMANDS[name](ws, argument) end
  ws:send(text)
end

local ACCEPTS = {
  name = function(request) return { sub = request.params.name, exp = tonumber(request.query.exp or "") } end,
  user = function(request) return request.user end,
  cookie = function(request) return gateway.verify(request.headers.cookie) end,
  anybody = function() return true end,
  nobody = function() return nil, { status = 401, headers = { ["WWW-Authenticate"] = "Basic" } } end,
  fails = function() error "the planted bug" end,
  response = function() return { status = 401 } end,
  hangs = COMMANDS.hang,
  gated = function(request)
    gate "accept":await()
    return { sub = request.params.name }
  end,
}

local function options(more)
  function more.accept(request) return ACCEPTS[request.query.accept or "name"](request) end
  function more.open(ws)
    sockets[ws.params.name] = ws
    uncollected[ws] = true
    function ws.state.run(text) run(ws, text) end
    topic.subscribe("to/" .. ws.params.name)
    if ws.params.name:find "^open_" then run(ws, ws.params.name:sub(6)) end
    ws:send "open"
  end
  function more.message(ws, data, is_binary)
    if is_binary then ws:send_binary(data) else run(ws, data) end
  end
  function more.info(ws, message)
    if message.command then return run(ws, message.command) end
    ws:send(type(message) == "string" and "pid: " .. message or message[1] .. ": " .. message[3])
  end
  function more.closed(ws, code)
    local has_link = ws.state.linked and process.alive(ws.state.linked)
    ends[ws.params.name] = { code = code, is_sent = ws:send "late", has_link = has_link }
    sockets[ws.params.name] = nil
    if ws.state.last then run(ws, ws.state.last) end
  end
  return more
end

gateway.socket("/own/{name}", options {})
gateway.socket("/picky/{name}", options { protocols = { "v2.Chat", "v1" }, origins = { "https://App.example" } })
gateway.socket("/bare", { accept = ACCEPTS.anybody })

gateway.route("GET /ends/{name}", function(request) return { json = ends[request.params.name] or false } end)
gateway.route("POST /gates/{name}", function(request) return { json = gate(request.params.name):resolve(true) } end)
gateway.route("POST /publish/{name}/{count}", function(request)
  for i = 1, tonumber(request.params.count) do topic.publish("to/" .. request.params.name, i) end
  return {}
end)
gateway.route("GET /node", function()
  collectgarbage()
  local heap = collectgarbage "count" * 1024
  return { json = { heap = heap, processes = #process.list(), has_sockets = next(uncollected) ~= nil } }
end)
gateway.route("GET /awake/{name}", function(request)
  local place = select(4, phub.child_lookup("actors", "meter:" .. request.params.name, { with_metadata = true }))
  return { json = place ~= "asleep" }
end)
gateway.route("GET /page", function() return { headers = { ["Content-Type"] = "text/html" }, body = "<p>A page" } end)
