-- Servers, plain processes and supervisors that perform random actions in all of their callbacks.
local calls = require "spec.plain.node.calls"
local draw = require "spec.plain.draw"
local marks = require "spec.plain.node.marks"
local phub = require "phub"
local program = require "spec.plain.node.program"
local report = require "spec.plain.report"
local timeouts = require "spec.plain.node.timeouts"

local gen_server, process = phub.gen_server, phub.process
local act, chance, pick = program.act, draw.chance, draw.pick

local MODULE = "spec.plain.node.children"

local children = {
  instances = {}, -- the set of all pids that have run as a hub's child here
}

local server = {}
children.server = server

function server.init(traps)
  process.trap_exit(traps)
  act "server"
  return { changes = 0 }
end

function server.handle_cast(state, message)
  if message ~= "ping" then state.changes = state.changes + 1 end
  act("server", message == "act" and 0.7 or nil)
  if program.is_calm and message[1] == "timer" then gen_server.cancel_timer(message[2]) end
  if message == "stop" and not program.is_calm then return gen_server.stopping(draw.reason()) end
end

server.handle_info = server.handle_cast

function server.handle_call(state, message, from)
  if message ~= "defer" then return server.handle_cast(state, message) or "pong" end
  if chance(0.3) then
    calls.make("gen_server.reply", nil, from, "at once")
    act "server"
  else
    process.spawn(function()
      process.sleep(draw.ms())
      calls.make("gen_server.reply", nil, from, "later")
    end)
  end
  return gen_server.noreply
end

function server.terminate(_, reason)
  timeouts.check_reason(reason)
  act "server"
end

function children.add_handover_callbacks()
  function server.prepare_handover_state(state)
    act("process", program.plan.nesting / 4)
    return state
  end
  function server.alter_handover_state(_, state)
    act "server"
    return state
  end
end

--- After add_handover_callbacks.
function children.limit_callbacks()
  for name, callback in pairs(server) do
    if name ~= "init" then server[name] = timeouts.watch(callback) end
  end
  server.callback_timeout = program.plan.callback_timeout
end

--- A plain process's part in a handover. Returns the state with which it continues.
function children.follow_handover(message, state)
  if message[2] == "send_handover_state" then
    process.send(message[3], { message[1], "handover", message[4], { state = state, opts = message[5] } })
  end
  if message[2] ~= "handover" then return state end
  local receiver = message[4].opts.confirmation_receiver
  if receiver then process.send(receiver, { message[1], "handover_confirmed", message[3] }) end
  return message[4].state
end

local function run_plain(traps, supervisor)
  process.trap_exit(traps)
  repeat
    act "process"
    local message = process.receive()
    if message[1] == "EXIT" and message[2] == supervisor then
      act "process"
      process.exit(message[3])
    end
    children.follow_handover(message, { changes = 0 }) -- a new spec may make it a server
  until message == "stop" and not program.is_calm
end

--- A spec for a supervisor.
function children.worker(id, kind, is_of_hub)
  return {
    id = id,
    start = { MODULE, "start", { kind or pick("server", "plain"), chance(0.5), is_of_hub } },
    restart = pick("permanent", "transient", "temporary"),
    shutdown = pick(0, 50, 2000, "brutal_kill"),
  }
end

local START = {}

function START.server(traps) return gen_server.start_link(server, traps) end

function START.plain(traps) return process.spawn_link(run_plain, traps, process.self()) end

function START.supervisor()
  return phub.supervisor.start_link {
    strategy = pick("one_for_one", "one_for_all", "rest_for_one"),
    max_restarts = pick(0, 3, 50),
    children = { children.worker "w1", children.worker("w2", chance(0.1) and "supervisor" or nil) },
  }
end

---@param kind string  may end with the group that the child requires, as in "server@a"
function children.start(kind, traps, is_of_hub, ...)
  local group = kind:match "@(.*)"
  kind = kind:match "^[^@]*"
  if group and phub.node.labels().group ~= group then report.fail("a child of group %s starts here", group) end
  if is_of_hub then marks.check(...) end
  act "borrowed"
  local pid, err = START[kind](traps)
  if pid and is_of_hub then children.instances[pid] = true end
  act "borrowed"
  return program.keep(program.pids, pid), err
end

children.start_static = children.start

--- A guided child could come to require what its absent nodes lack, and would rightly wait for ever.
function children.require_group(hub, spec, group)
  if not group or hub.is_guided then return spec end
  spec.requires = { group = group }
  spec.start[3][1] = spec.start[3][1]:match "^[^@]*" .. "@" .. group
  return spec
end

--- A spec for this hub.
---@param kind? string  default: a random one
function children.spec(hub, id, kind)
  local is_kept = id:find ":keep"
  kind = kind or is_kept and "server" or draw.one(program.plan.kinds)
  local spec = children.worker(id, kind, true)
  if is_kept then spec.restart = "permanent" end
  if kind == "supervisor" then spec.type = kind end
  if kind == "server" and chance(hub.durable) then
    spec.durable = true
    spec.sleep_after = pick(1000, 2000, nil)
  end
  local groups = program.plan.groups
  return children.require_group(hub, spec, groups[1] and chance(0.6) and draw.one(groups))
end

--- The same on all nodes.
function children.static_spec(hub, id)
  local spec = { id = id, start = { MODULE, "start_static", { "server", true, true } } }
  spec.durable = hub.durable > 0.5 or nil
  return children.require_group(hub, spec, program.plan.groups[1])
end

--- Adds a `child_mapping` to the start options if the hub needs one.
function children.place(hub, ids, options)
  if not hub.is_guided then return options end
  local nodes = phub.nodes(hub.id, { include_local = true }) or { phub.node.self() }
  while #nodes > (math.tointeger(hub.factor) or #nodes) do table.remove(nodes, math.random(#nodes)) end
  options.child_mapping = {}
  for _, id in ipairs(ids) do options.child_mapping[id] = nodes[1] and nodes or { phub.node.self() } end
  return options
end

return children
