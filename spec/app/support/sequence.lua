-- An actor for the specs of clients, which notices a call that is repeated, lost or overtaken.
local actor = require "phub.actor"

local Sequence = actor("sequence", {
  state = { last = 0 },
  public = { add = "number: integer, text: string?" },
  view = function(self) return { last = self.last } end,
  allow = function(user, name) return user.sub == name end,
})

function Sequence:add(number, text)
  if number ~= self.last + 1 then return nil, "out_of_order", { last = self.last } end
  self.last = number
  actor.emit("added", number)
  return text or number
end
