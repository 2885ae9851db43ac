local command = require "phub.command"
local out = require "phub.command.base.print"
local why = require "phub.inspect.why"

-- An error in a log says most about a child that is gone.
local function show_traces(id, hub, node)
  local lines = node:ask { "traces", id, hub }
  if not lines or not lines[1] then return end
  out.line "the last that the logs say of it:"
  for i = #lines, 1, -1 do
    local line = lines[i]
    out.line(out.plain(("%s %s %s: %s"):format(line.time, line.node, line.level, line.message)))
  end
end

local GONE = "%s is not meant to run: no hub of %s has it. It was never started, its first start has failed, " ..
  "it was stopped, or it has ended for good"

return {
  summary = "explains why a child is not running, or shows where and since when it runs",
  notes = "Exits with 1 if the child neither runs nor sleeps, and with 3 if the node cannot tell whether it exists.",
  arguments = "ID",
  least = 1,
  asks = true,
  options = { hub = { value = "ID", help = "look only in this hub" } },
  run = function(given, node)
    local list, err = node:ask { "why", given[1], given.hub }
    if not list then return command.failed(err) end
    if given.json then
      out.json(list)
    else
      for _, found in ipairs(list) do
        out.line(out.plain(("hub %s: %s %s"):format(found.hub, found.id, why.text(found))))
        command.extension.show_child(found, node)
      end
      if not list[1] then
        out.line(out.plain(GONE:format(given[1], node.node)))
        show_traces(given[1], given.hub, node)
      end
    end
    for _, found in ipairs(list) do
      if found.waiting == "unknown" then return command.UNREACHABLE end
      if found.waiting and found.waiting ~= "asleep" then return command.NO end
      if command.extension.is_suspended(found) then return command.NO end
    end
    return list[1] and command.DONE or command.NO
  end,
}
