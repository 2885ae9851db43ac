local catalog = require "phub.find.catalog"
local command = require "phub.command"
local core = require "phub.core"
local out = require "phub.command.base.print"
local stuck = require "phub.operator.stuck"
local why = require "phub.inspect.why"

local ENDED = "E" -- the record of a child that stays only for its keys or messages
local READ_MS = 1000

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

-- The text of a suspension has the journal already.
---@param status? phub.once.status
local function show_journal(status)
  local run = status and not status.suspended and status.run
  if not run or not run.journal[1] then return end
  out.line(run.omitted and ("its journal, after %d earlier entries:"):format(run.omitted) or "its journal:")
  local row = ("  %%-%ds  %%s"):format(#stuck.time_text(core.wall()))
  for _, item in ipairs(run.journal) do
    out.line(out.plain(row:format(item.at and stuck.time_text(item.at) or item.state, item.text)))
  end
end

-- Only its saved state shows that a sleeper is deleted.
---@param found phub.why.answer
---@param node phub.command.link
local function show_deletion(found, node)
  if found.hub ~= catalog.HUB or found.waiting ~= "asleep" then return end
  node:ask({ "states", found.hub, { found.id }, READ_MS }, 2 * READ_MS, function(entries)
    local packed = entries[1] and entries[1].packed
    if packed and core.state_record(packed, ENDED) then out.line "it is deleted, and stays until its keys expire" end
  end)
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
        for _, holder in ipairs(found.nodes) do show_journal(holder.once) end
        show_deletion(found, node)
      end
      if not list[1] then
        out.line(out.plain(GONE:format(given[1], node.node)))
        show_traces(given[1], given.hub, node)
      end
    end
    for _, found in ipairs(list) do
      if found.waiting == "unknown" then return command.UNREACHABLE end
      if found.waiting and found.waiting ~= "asleep" then return command.NO end
      local once = found.nodes[1] and found.nodes[1].once
      if once and once.suspended then return command.NO end
    end
    return list[1] and command.DONE or command.NO
  end,
}
