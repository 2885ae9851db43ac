local command = require "phub.command"
local out = require "phub.command.base.print"

local WAIT_MS = 10000

return {
  summary = "stops a child and deletes its saved state",
  notes = "To keep the state of a durable child, use phub restart instead.",
  arguments = "ID",
  least = 1,
  asks = true,
  options = { hub = { value = "ID", help = "the child's hub, if several hubs have a child with this id" } },
  run = function(given, node)
    local durable = node:ask({ "is_durable", given[1], given.hub }, WAIT_MS) == true
    local nodes, err = node:ask({ "stop", given[1], WAIT_MS, given.hub }, 2 * WAIT_MS)
    if not nodes then return command.failed(err) end
    if given.json then return out.json { id = given[1], nodes = nodes, state_deleted = durable or nil } end
    out.line(out.plain(nodes[1] and ("%s has ended on %s"):format(given[1], table.concat(nodes, ", ")) or
      given[1] .. " is stopped"))
    if durable then out.line "its saved state is deleted (phub restart keeps it)" end
  end,
}
