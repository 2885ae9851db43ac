local command = require "phub.command"
local out = require "phub.command.base.print"
local selected = require "phub.command.selected"
local value = require "phub.command.base.value"

local WAIT_MS = 10000

---@param given table
---@param node phub.command.link
---@return integer?
local function restart_selected(given, node)
  local max_down = math.tointeger(tonumber(given["max-down"] or 1))
  if not max_down or max_down < 1 then return command.misused "--max-down: a whole number of at least 1 expected" end
  local selection, code = selected.choose(given, node)
  if not selection then return code end
  local action = { question = "restart", participle = "restarted", concurrency = max_down }
  return selected.apply(given, node, selection, action)
end

return {
  summary = "restarts a child and keeps its saved state",
  notes = [[
If you give MODULE and FUNCTION, they replace the child's start function. The arguments are as for phub start:
  phub restart visits
  phub restart visits counter start --value 50
With --tag, --meta, --node or --prefix in place of the ID, it restarts all children that match, until one fails:
  phub restart --tag acme --max-down 8]],
  arguments = "[ID [MODULE FUNCTION [ARG...]]]",
  most = math.huge,
  check = selected.check,
  asks = true,
  options = selected.with_options("restart", {
    ["max-down"] = { value = "COUNT", help = "how many of the selected children may be down at once (default: 1)" },
    hub = { value = "ID", help = "the child's hub, if several hubs have a child with this id" },
    value = { help = "parse the arguments as JSON" },
  }),
  run = function(given, node)
    if not given[1] then return restart_selected(given, node) end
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
