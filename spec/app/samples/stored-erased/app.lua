-- In backup.phub, ann has called move("Quince Lane") with the key "move", and then erase() with the key "erase".
local actor = require "phub.actor"

local Customer = actor("customer", {})

function Customer:move(address)
  self.address = address
  return address
end

function Customer:erase()
  actor.delete { erase = true }
  return self.address and "farewell" or "nobody"
end
