-- Servers to inspect. A message { name, argument } runs that action.
local phub = require "phub"
local gen_server, process = phub.gen_server, phub.process

local room = {}

local actions = {}

function actions.add(state, by)
  state.count = state.count + by
  return state.count
end

function actions.fail(_, text) error(text) end

function actions.divide(state) return state.count // state.count end

function actions.refuse(_, reason) return gen_server.refusing(reason) end

function actions.hang() process.sleep(3600000) end

function actions.spin()
  while true do end -- luacheck: ignore 542 561 563
end

function actions.ask(_, id)
  process.sleep(50)
  return (phub.call("rooms", id, { "add", 1 }, 600000))
end

function actions.set(state, fields)
  for key, value in pairs(fields) do state[key] = value end
  return true
end

-- Runs a function that the spec has put into the module.
function actions.run(state, name) return room[name](state) end

function actions.stop(_, reason) return gen_server.stopping(reason, "bye") end

function room.start(how) return gen_server.start_link(room, how) end

--- A supervisor of a second one, whose worker "porter" is registered under that name.
function room.start_house(name, is_inner)
  local porter = { id = "porter", start = { "spec.support.inspected", "start_named", { name } } }
  local wing = { id = "wing", type = "supervisor", start = { "spec.support.inspected", "start_house", { name, true } } }
  return phub.supervisor.start_link { children = { is_inner and porter or wing }, max_restarts = 1000 }
end

function room.start_named(name) return gen_server.start_link(room, nil, { name = name }) end

function room.init(how)
  if how == "hang" then process.sleep(3600000) end
  if how == "crash" then gen_server.cast(process.self(), { "fail", "no roof" }) end
  if how == "linger" then process.trap_exit(true) end
  return { count = 0, lingers = how == "linger" or nil }
end

function room.handle_call(state, message) return (actions[message[1]](state, message[2])) end

function room.handle_cast(state, message) actions[message[1]](state, message[2]) end

function room.handle_info() end

function room.terminate(state)
  if state.lingers then process.sleep(3600000) end
end

--- Starts a child of the hub "rooms".
function room.open(id, fields, how)
  local spec = { id = id, start = { "spec.support.inspected", "start", { how } } }
  for key, value in pairs(fields or {}) do spec[key] = value end
  local started = assert(phub.start_child("rooms", spec, { awaitable = true }))
  if how ~= "hang" then assert(started:await():format()) end
end

return room
