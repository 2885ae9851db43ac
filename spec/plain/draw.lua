-- Random choices. `math.random` depends only on the seed, in the planner and on each simulated node.
local draw = {}

--- One of the arguments, which may be nil.
function draw.pick(...) return (select(math.random(select("#", ...)), ...)) end

--- An element of the list, or nil if it is empty.
function draw.one(list) return list[math.random(math.max(#list, 1))] end

function draw.chance(probability) return math.random() < probability end

--- A timeout or a pause, in ms.
function draw.ms() return draw.pick(0, 1, 5, 50, 300, 1500, 6000) end

function draw.reason() return draw.pick("normal", "shutdown", "kill", "odd", { "shutdown", 1 }) end

return draw
