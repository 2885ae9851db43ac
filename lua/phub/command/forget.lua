local command = require "phub.command"
local out = require "phub.command.print"

return {
  summary = "says that a node has gone for good: nobody looks for it any more",
  notes = [[
For nodes that never come back under their name. One that does is a node like any other.
Children that wait for its storage go on without what only that one has.]],
  arguments = "NODE",
  least = 1,
  asks = true,
  run = function(given, node)
    if command.refuse_node(given[1]) then return command.WRONG_USE end
    local ok, err = node:ask { "forget", given[1] }
    if not ok then return command.failed(err) end
    if given.json then out.json { node = given[1] } end
  end,
}
