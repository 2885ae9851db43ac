-- The handler of `child_data_alter` that every hub has. It appends a mark to the arguments of each spec, which differs
-- for each call and node. So a start function can tell that its spec was altered exactly once.
local program = require "spec.plain.node.program"
local report = require "spec.plain.report"

local marks = {}

local count = 0

function marks.alter(data)
  local is_static = data.spec.start[2] == "start_static" -- all lists have to agree
  count = count + 1
  table.insert(data.spec.start[3], is_static and "static" or ("n%d.%d"):format(program.number, count))
  data.metadata.is_altered = true
  return data
end

--- Checks the arguments that follow a start function's own.
function marks.check(...)
  if select("#", ...) ~= 1 then report.fail("a spec has the marks %s instead of one", report.show { ... }) end
end

--- A spec from the registry, as it was submitted.
function marks.without(spec)
  local copy = {}
  for name, value in pairs(spec) do copy[name] = value end
  local args = spec.start[3]
  copy.start = { spec.start[1], spec.start[2], { table.unpack(args, 1, #args - 1) } }
  return copy
end

return marks
