-- Further actions, in places where waiting works in another way.
local draw = require "spec.plain.draw"
local program = require "spec.plain.node.program"

local process = require "phub".process

local OFTEN = 0.7

return {
  { name = "undisturbed", run = function(place) process.undisturbed(program.act, place, OFTEN) end },
  { name = "generator", run = function(place)
    local function generate()
      program.act(place, OFTEN)
      coroutine.yield(true)
    end
    for _ in draw.pick(process.wrap, coroutine.wrap)(generate) do end
  end },
  { name = "coroutine", run = function(place)
    coroutine.wrap(program.act)(place == "borrowed" and place or "coroutine", OFTEN)
  end },
}
