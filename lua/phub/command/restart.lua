local command = require "phub.command"
local out = require "phub.command.base.print"
local value = require "phub.command.base.value"

local WAIT_MS = 10000

return {
  summary = "restarts a child and keeps its saved state",
  notes = [[
If you give MODULE and FUNCTION, they replace the child's start function. The arguments are as for phub start:
  phub restart visits
  phub restart visits counter start --value 50]],
  arguments = "ID [MODULE FUNCTION [ARG...]]",
  least = 1,
  most = math.huge,
  asks = true,
  options = {
    hub = { value = "ID", help = "the child's hub, if several hubs have a child with this id" },
    value = { help = "parse the arguments as JSON" },
  },
  run = function(given, node)
    if #given == 2 then return command.misused "a MODULE needs a FUNCTION" end
    local arguments, problem = value.all(given, 4, given.value)
    if not arguments then return command.misused(problem --[[@as string]]) end
    local id = given[1]
    local child = given[2] and { id = id, start = { given[2], given[3], arguments } } or id
    local nodes, err = node:ask({ "restart", child, WAIT_MS, given.hub }, 2 * WAIT_MS)
    if not nodes then return command.failed(err) end
    if given.json then return out.json { id = id, nodes = nodes } end
    out.line(out.plain(("%s runs again on %s"):format(id, table.concat(nodes, ", "))))
  end,
}
