-- `phub reset-cluster-size`: majority_quorum.reset_cluster_size as a command.
local command = require "phub.command"
local out = require "phub.command.base.print"

local MOST = 0x7fffffff

return {
  summary = "starts a new list of votes for a hub with majority_quorum, after the loss of a majority",
  notes = [[
There are SIZE votes from now on, and each reachable member has one. All other members are forgotten, so make sure that
they are really down. This works without a quorum. Run it once, against any member.
While the hub has a quorum, use `phub forget NODE` instead, which removes one vote.]],
  arguments = "SIZE",
  least = 1,
  asks = true,
  options = { hub = { value = "ID", help = "the hub, if the node runs several" } },
  run = function(given, node)
    local size = given[1]:find "^%d+$" and math.tointeger(tonumber(given[1]))
    if not size or size < 1 or size > MOST then
      return command.misused(("reset-cluster-size: %s: a number of nodes expected"):format(out.plain(given[1])))
    end
    local hub, err = node:ask { "reset_cluster_size", size, given.hub }
    if not hub then return command.failed(err) end
    if given.json then return out.json { hub = hub, size = size } end
    out.line(out.plain(("hub %s has %d %s"):format(hub, size, size == 1 and "vote" or "votes")))
  end,
}
