-- The actor of the section `events`.
local actor = require "phub.actor"

local Stage = actor("stage", {
  state = { ticks = 0 },
  public = { wave = "", tick = "" },
  view = function(self) return { ticks = self.ticks } end,
  allow = function() return true end,
})

function Stage.wave() actor.emit("wave", { x = 120, y = 45 }) end

function Stage:tick()
  self.ticks = self.ticks + 1
  self:wave()
end
