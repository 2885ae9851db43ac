-- `phub forget`: gives up an absent node, and says first which states would go with it.
local bulk = require "phub.command.base.bulk"
local command = require "phub.command"
local core = require "phub.core"
local out = require "phub.command.base.print"

local STDIN, STDERR = 0, 2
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

-- Only a person is asked. A script goes on, as it does if the copies cannot be counted.
---@param given table
---@param node phub.command.link
---@param copies? phub.inspect.last_copies
---@return integer? code  nil: go on
local function confirm(given, node, copies)
  if not copies or (copies.only == 0 and not copies.may_have_more) then return nil end
  local warning = describe_only(given[1], copies)
  local is_interactive = core.is_terminal(STDIN) and core.is_terminal(STDERR)
  if given.yes or not is_interactive then
    if copies.only > 0 and not given.json then out.complain(warning) end
    return nil
  end
  if copies.only == 0 then warning = given[1] .. " " .. MAY_HAVE_MORE end
  local err = bulk.keep_to_cluster(given, node)
  if err then return command.failed(err) end
  return not bulk.confirm(given, warning .. ". Forget the node, and lose what only it has?") and command.NO or nil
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
  local refusal = confirm(given, node, copies)
  if refusal then return refusal end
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
If the node has the only copy of some states, the command says how many, and in a terminal asks for a confirmation.
It also asks while children wait for the node's storage, because the count may then be too low.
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
