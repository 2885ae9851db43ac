-- `phub forget`: gives up an absent node, and says first which states would go with it.
local bulk = require "phub.command.base.bulk"
local command = require "phub.command"
local out = require "phub.command.base.print"

local MAY_HAVE_MORE = "may have states that no running node knows of"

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

---@param name string
---@param copies phub.inspect.last_copies
---@return string
local function describe_only(name, copies)
  return ("%s has the only copy of %s"):format(name, bulk.counted(copies.only, "state"))
end

---@param given table
---@param copies phub.inspect.last_copies
---@return integer
local function show_dry_run(given, copies)
  if given.json then
    out.json { node = given[1], only_copies = copies.only, with_absent_node = copies.with_absent,
      may_have_more = copies.may_have_more, dry_run = true }
  else
    out.line(out.plain(describe_only(given[1], copies)))
    local shared = bulk.counted(copies.with_absent, "state")
    if copies.with_absent > 0 then out.line(("it shares %s with other nodes that are absent"):format(shared)) end
    if copies.may_have_more then out.line("children wait for its storage, which " .. MAY_HAVE_MORE) end
  end
  local loses_nothing = copies.only + copies.with_absent == 0 and not copies.may_have_more
  return loses_nothing and command.DONE or command.NO
end

--- What forgetting the node may lose, or nil.
---@param name string
---@param copies? phub.inspect.last_copies
---@param count_error? phub.error
---@return string?
local function risk_of(name, copies, count_error)
  if not copies then return ("the states of %s cannot be counted (%s)"):format(name, tostring(count_error)) end
  if copies.only > 0 then return describe_only(name, copies) end
  return copies.may_have_more and name .. " " .. MAY_HAVE_MORE or nil
end

---@param name string
---@param node phub.command.link
---@return integer
local function refuse_unknown(name, node)
  out.complain(("no node in view knows of %s%s"):format(name, missing_hint(node)))
  return command.NO
end

---@param given table
---@param node phub.command.link
---@return integer?
local function run(given, node)
  local name = given[1]
  if command.refuse_node(name) then return command.WRONG_USE end
  local is_unknown = node:ask { "remembers", name } == false
  local copies, count_error = node:ask { "last_copies", name }
  if given["dry-run"] then
    if not copies then return command.failed(count_error --[[@as phub.error]]) end
    local is_named_by_state = copies.only + copies.with_absent > 0
    if is_unknown and not is_named_by_state then return refuse_unknown(name, node) end
    return show_dry_run(given, copies)
  end
  if count_error and count_error.code == "in_view" then return command.failed(count_error) end
  local risk = risk_of(name, copies, count_error)
  if risk and not bulk.get_consent(given, node, risk, "Forget the node, and lose what only it has?") then
    return command.NO
  end
  if risk and given.yes and not given.json then out.complain(risk) end
  local ok, err = node:ask { "forget", name }
  if not ok then return command.failed(err) end
  if is_unknown then return refuse_unknown(name, node) end
  if given.json then out.json { node = name } end
end

return {
  summary = "declares that a node is permanently gone, so that the cluster stops waiting for it",
  notes = [[
Use this for a node that will not come back under its name. If it does come back, it joins like any other node.
Children that are waiting for the node's storage continue without any data that only this node had.
If the node has the only copy of some states, or may have, the command asks in a terminal, and elsewhere needs --yes.
Exits with 1 if the node is still reachable, or if no node knows its name.]],
  arguments = "NODE",
  least = 1,
  asks = true,
  options = {
    ["dry-run"] = { help = "only count those states; exit with 1 unless running nodes have all of the node's states" },
    yes = bulk.YES,
  },
  run = run,
}
