local bulk = require "phub.command.base.bulk"
local command = require "phub.command"
local out = require "phub.command.base.print"

local WAIT_MS, READ_MS = 10000, 2000

--- A plain child may have saved with process.save. One whose state cannot be read may have one too.
---@param given table
---@param node phub.command.link
---@return boolean?
---@return phub.error?
local function may_have_state(given, node)
  local is_durable, err = node:ask({ "is_durable", given[1], given.hub }, WAIT_MS)
  if is_durable or err then return is_durable, err end
  local hub, is_absent = node:ask { "which_hub", given[1], given.hub }, false
  node:ask({ "states", hub, { given[1] }, READ_MS }, WAIT_MS, function(entries)
    is_absent = entries[1].err ~= nil and entries[1].err.code == "not_found"
  end)
  return not is_absent
end

return {
  summary = "stops a child and deletes its saved state",
  notes = "If the child has a saved state, the command asks in a terminal, and elsewhere needs --yes.\n" ..
    "To keep the state, use phub restart instead.",
  arguments = "ID",
  least = 1,
  asks = true,
  options = {
    hub = { value = "ID", help = "the child's hub, if several hubs have a child with this id" },
    yes = bulk.YES,
  },
  run = function(given, node)
    local durable, problem = may_have_state(given, node)
    if problem then return command.failed(problem) end
    local risk = ("a stop deletes the saved state of %s, which phub restart keeps"):format(given[1])
    if durable and not bulk.get_consent(given, node, risk, "Delete it?") then return command.NO end
    local nodes, err = node:ask({ "stop", given[1], WAIT_MS, given.hub }, 2 * WAIT_MS)
    if not nodes then return command.failed(err) end
    if given.json then return out.json { id = given[1], nodes = nodes, state_deleted = durable or nil } end
    out.line(out.plain(nodes[1] and ("%s has ended on %s"):format(given[1], table.concat(nodes, ", ")) or
      given[1] .. " is stopped"))
    if durable then out.line "its saved state is deleted (phub restart keeps it)" end
  end,
}
