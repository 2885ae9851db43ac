local bulk = require "phub.command.base.bulk"
local command = require "phub.command"
local out = require "phub.command.base.print"
local selected = require "phub.command.selected"

local WAIT_MS, READ_MS = 10000, 2000
local STOP = { question = "stop", participle = "stopped", concurrency = bulk.CONCURRENCY }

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

---@param given table
---@param node phub.command.link
---@return integer?
local function stop_selected(given, node)
  local selects_all = given.prefix == "" and not (given.tag or given.meta or given.node)
  if selects_all and given.yes then -- a shell makes that of a variable that is not set
    return command.misused "an empty --prefix selects all children: confirm that in a terminal, without --yes"
  end
  local selection, code = selected.choose(given, node)
  if not selection then return code end
  if selection.hub then
    local risk = ("this stops %s of hub %s, and deletes any saved state"):format(selected.counted(#selection.ids),
      selection.hub)
    if not bulk.get_consent(given, node, risk, "Go ahead?") then return command.NO end
  end
  return selected.apply(given, node, selection, STOP)
end

return {
  summary = "stops a child and deletes its saved state",
  notes = "If the child has a saved state, the command asks in a terminal, and elsewhere needs --yes.\n" ..
    "To keep the state, use phub restart instead.\n" ..
    "With --tag, --meta, --node or --prefix in place of the ID, it stops all children that match, and always asks.",
  arguments = "[ID]",
  most = 1,
  check = selected.check,
  asks = true,
  options = selected.with_options("stop", {
    hub = { value = "ID", help = "the child's hub, if several hubs have a child with this id" },
    yes = bulk.YES,
  }),
  run = function(given, node)
    if not given[1] then return stop_selected(given, node) end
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
