local command = require "phub.command"
local out = require "phub.command.base.print"
local value = require "phub.command.base.value"

local WAIT_MS = 10000

return {
  summary = "starts a child and prints its node",
  notes = [[
The child is started by calling FUNCTION of MODULE. The arguments are strings, or JSON values with --value:
  phub start kitchen rooms start 'the kitchen'
  phub start visits counter start --value 40]],
  arguments = "ID MODULE FUNCTION [ARG...]",
  least = 3,
  most = math.huge,
  asks = true,
  options = {
    durable = { help = "replicate the child's state to a second node" },
    ["exactly-once"] = { help = "run each callback exactly once; implies --durable" },
    hub = { value = "ID", help = "the hub to use, if the node runs several" },
    restart = { value = "WHEN", help = "the restart policy: permanent (default), transient or temporary" },
    tag = { value = "TAG", help = "a tag for the child's metadata" },
    value = { help = "parse the arguments as JSON" },
  },
  run = function(given, node)
    local arguments, problem = value.all(given, 4, given.value)
    if not arguments then return command.misused(problem) end
    local spec = { id = given[1], start = { given[2], given[3], arguments }, restart = given.restart }
    spec.exactly_once = given["exactly-once"] or nil
    spec.durable = given.durable or spec.exactly_once
    local nodes, err = node:ask({ "start", spec, given.tag, WAIT_MS, given.hub }, 2 * WAIT_MS)
    if not nodes then return command.failed(err) end
    if given.json then return out.json { id = given[1], nodes = nodes } end
    out.line(out.plain(("%s runs on %s"):format(given[1], table.concat(nodes, ", "))))
  end,
}
