local command = require "phub.command"
local out = require "phub.command.base.print"

-- The names that the user may have meant.
---@param node phub.command.link
---@return string
local function missing_hint(node)
  local status, hints = node:ask { "status" }, {}
  for _, hub in ipairs(status and status.hubs or {}) do
    hints[#hints + 1] = hub.missing and ("; hub %s waits for %s"):format(hub.id, table.concat(hub.missing, ", "))
  end
  return table.concat(hints)
end

return {
  summary = "declares that a node is permanently gone, so that the cluster stops waiting for it",
  notes = [[
Use this for a node that will not come back under its name. If it does come back, it joins like any other node.
Children that are waiting for the node's storage continue without any data that only this node had.
Exits with 1 if the node is still reachable, or if no node knows its name.]],
  arguments = "NODE",
  least = 1,
  asks = true,
  run = function(given, node)
    if command.refuse_node(given[1]) then return command.WRONG_USE end
    local is_unknown = node:ask { "remembers", given[1] } == false
    local ok, err = node:ask { "forget", given[1] }
    if not ok then return command.failed(err) end
    if is_unknown then
      out.complain(("no node in view knows of %s%s"):format(given[1], missing_hint(node)))
      return command.NO
    end
    if given.json then out.json { node = given[1] } end
  end,
}
