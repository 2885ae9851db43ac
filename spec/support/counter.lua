-- Children that count, for specs about moves with state.
local gen_server = require "phub.gen_server"
local node = require "phub.node"
local process = require "phub.process"

local counter = {}

function counter.init(args)
  return { n = args.n or 0, begun = node.self(), fail = args.fail }
end

function counter.handle_call(state, msg)
  if msg == "add" then
    state.n = state.n + 1
    return state.n
  elseif msg == "slowly" then
    process.sleep(2)
    return true
  elseif msg == "where" then
    return node.self()
  elseif msg == "unable" then
    state.callback = print -- a function cannot travel
    return true
  elseif msg == "able" then
    state.callback = nil
    return true
  end
  return state
end

function counter.handle_cast(state, n)
  state.n = state.n + n
end

--- Replaces the state by default; `sum` counts what both have.
function counter.start(args) return gen_server.start_link(counter, args or {}) end

local sum = setmetatable({}, { __index = counter })

function sum.prepare_handover_state(state) return state.n end

function sum.alter_handover_state(state, n)
  state.n = state.n + n
  return state
end

function counter.start_sum(args) return gen_server.start_link(sum, args or {}) end

local function is_due(msg) return msg ~= "later" end

-- A process that is no gen_server: the messages of doc/hubs/moving.md. It leaves "later" in its mailbox.
local function plain_loop()
  local n = 0
  while true do
    local msg = process.receive(is_due)
    if msg == "add" then
      n = n + 1
    elseif msg[1] == "get" then
      process.send(msg[2], { "n", n })
    elseif msg[2] == "send_handover_state" then
      local receiver, id, opts = msg[3], msg[4], msg[5]
      process.send(receiver, { "process_hub", "handover", id, { state = n, opts = opts } })
    elseif msg[2] == "handover" then
      local id, given = msg[3], msg[4]
      n = given.state
      if given.opts.confirm_handover then
        process.send(given.opts.confirmation_receiver, { "process_hub", "handover_confirmed", id })
      end
    end
  end
end

function counter.start_plain() return process.spawn_link(plain_loop) end

local failing = setmetatable({}, { __index = counter })

function failing.prepare_handover_state(state)
  if state.n == 1 then error "not now" end
  return state.n
end

counter.refused = 0 -- states, on this node

function failing.alter_handover_state(_, n)
  if n == 2 then
    counter.refused = counter.refused + 1
    error "not this"
  end
  return { n = n }
end

function counter.start_failing(args) return gen_server.start_link(failing, args or {}) end

--- Specs of children c1, c2, ...
function counter.specs(n, start)
  local specs = {}
  for i = 1, n do
    specs[i] = { id = "c" .. i, start = { "spec.support.counter", start or "start", { {} } } }
  end
  return specs
end

return counter
