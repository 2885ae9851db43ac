-- The casts that one actor delivers to an actor on another node, with directories, and their CPU time on all nodes.
local folders = require "spec.support.folders"
local measure = require "spec.bench.measure"

local function cpu_of(c)
  local seconds = 0
  for _, node in ipairs(c) do seconds = seconds + measure.cpu_of(node.process.pid) end
  return seconds
end

return function(b)
  local c = b:cluster(0)
  for _ = 1, 3 do b:on(c:add { hub = false }, "casts.start", folders.new()) end
  b:on(c[1], "casts.place", c[2].name)
  local count = b.full and 8000 or 1000 -- fewer than an outbox holds
  for _, each in ipairs { 1, 10 } do
    local cpu = cpu_of(c)
    local seconds = b:on(c[1], "casts.deliver", count, each)
    local what = ("casts of one pair, %d in a method"):format(each)
    b:row { key = "casts_" .. each, what = what, nodes = 3, unit = "/s", value = count / seconds }
    b:row { key = "casts_cpu_" .. each, what = what .. ": CPU", nodes = 3, unit = "s",
      value = (cpu_of(c) - cpu) / count }
  end
  c:stop()
end
