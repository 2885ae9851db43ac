-- Written by 0.10.0. A server replaces its state by a table with other keys, and replies with nil.
local case = require "case"
local phub = require "phub"

local Case = case.declare()

local SPEC = { id = "door", start = { "door", "start" }, durable = true, exactly_once = true }

local door = {}
package.loaded.door = door

function door.start() return phub.gen_server.start_link(door) end

function door.init() return { is_closed = true } end

function door.handle_call(state, message)
  if message == "get" then return state end
  case.log "opening"
  phub.process.sleep(case.MINUTE)
  return nil, { is_open = true }
end

function Case.run()
  phub.call("actors", SPEC, "open")
  if phub.call("actors", SPEC, "get").is_open then case.finish() end
end
