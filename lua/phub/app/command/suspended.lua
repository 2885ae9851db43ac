-- `phub ps --suspended`, whose list `phub abandon --cause` uses too.
local causes = require "phub.internal.causes"
local command = require "phub.command"
local out = require "phub.command.base.print"

local suspended = {}

--- Complains of the nodes that have not answered.
---@param given table
---@param node phub.command.link
---@return phub.inspect.suspended[]  sorted
---@return integer?  an exit code, if the list is incomplete
function suspended.list(given, node)
  local list, filter = {}, { hub = given.hub, node = given.node, cause = given.cause }
  local result, err = node:ask({ "suspended", filter }, nil, function(part)
    table.move(part, 1, #part, #list + 1, list)
  end)
  if err then return {}, command.failed(err) end
  for _, name in ipairs(result.silent) do
    out.complain(name .. " has not answered: its children are missing")
  end
  table.sort(list, function(a, b)
    if a.cause.key ~= b.cause.key then return a.cause.key < b.cause.key end
    return a.id < b.id
  end)
  return list, result.silent[1] and command.NO
end

---@param given table
---@param node phub.command.link
---@return integer?
function suspended.show(given, node)
  if given.busy or given.large or given.tag then
    return command.misused "--suspended and --cause do not go with --busy, --large or --tag"
  end
  local list, code = suspended.list(given, node)
  local rows = { { "HUB", "ID", "NODE", "OWNER", "CAUSE", "ERROR" } }
  for _, child in ipairs(list) do
    local text = child.cause.name .. causes.text(child.cause)
    table.insert(rows, { child.hub, child.id, child.node, child.owner or "-", child.cause.key, text })
  end
  if given.json then out.json(list) else out.columns(rows) end
  return code
end

return suspended
