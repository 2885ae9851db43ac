local command = require "phub.command"
local out = require "phub.command.base.print"

local LATE_MS = 15000 -- how long a drain may take after its timeout

local function show(results)
  local lines = { { "HUB", "MOVED", "FORCED", "KEPT" } }
  local function number(n) return tostring(n or "-") end
  for i, it in ipairs(results) do
    lines[i + 1] = { it.hub, number(it.moved), number(it.forced), number(it.kept), it.error }
  end
  out.columns(lines)
end

return {
  summary = "moves all children off a node, and places no new children there",
  notes = [[
The node keeps running, and stays drained until you use --undo or restart it. FORCED counts children that were moved
although they had asked to stay. KEPT counts children that no other node can run. A child has moved once it has run
elsewhere for 2 s without a crash.
Exits with 1 if children are left on the node, are down or have lost their state, or if a hub could not be drained.]],
  arguments = "NODE",
  least = 1,
  asks = true,
  options = {
    timeout = { value = "SECONDS", help = "how long to wait for children that ask to stay (default: 60)" },
    undo = { help = "let the node run children again" },
  },
  run = function(given, node)
    local seconds = tonumber(given.timeout or 60)
    if not seconds or seconds ~= seconds or seconds < 0 then return command.misused "--timeout: seconds expected" end
    if command.refuse_node(given[1]) then return command.WRONG_USE end
    local ms = seconds * 1000
    local results, err = node:ask({ "drain", given[1], ms, given.undo }, ms + LATE_MS)
    if not results then return command.failed(err) end
    if given.json then
      out.json(results)
    elseif not given.undo then
      show(results)
    end
    local code, kept = command.DONE, 0
    for _, result in ipairs(results) do
      kept = kept + (result.kept or 0)
      if result.error or result.lost or result.down then code = command.NO end
      if result.down then
        local subject = result.down == 1 and "1 child runs" or result.down .. " children run"
        out.complain(("hub %s: %s nowhere; `phub ps` says which"):format(result.hub, subject))
      end
      for _, id in ipairs(result.lost or {}) do
        out.complain(("hub %s: child %s has lost its state"):format(result.hub, id))
      end
      if result.error and given.undo then out.complain(("hub %s: %s"):format(result.hub, result.error)) end
    end
    if kept == 0 then return code end
    out.complain(("%s left on %s; `phub ps --node %s` says which"):format(
      kept == 1 and "1 child is" or kept .. " children are", given[1], given[1]))
    return command.NO
  end,
}
