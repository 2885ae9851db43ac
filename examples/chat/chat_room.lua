-- A chat room, run as a child of the hub. It broadcasts each message to all members.
local phub = require "phub"

local room = {}

function room.start() return phub.gen_server.start_link(room, {}) end

function room.init() return {} end

function room.handle_call(members, pid)
  members[pid] = true
  phub.process.monitor(pid)
  return true
end

function room.handle_cast(members, text)
  for pid in pairs(members) do phub.process.send(pid, text) end
end

function room.handle_info(members, msg)
  if msg[1] == "DOWN" then members[msg[3]] = nil end
end

return room
