-- What `phub why` shows of journals and deleted actors.
local core = require "phub.core"
local is_deleted = require "phub.app.command.deleted"
local out = require "phub.command.base.print"
local runs = require "phub.app.command.base.runs"
local stuck = require "phub.app.operator.stuck"

local why = {}

local HUB = "actors"
local READ_MS = 1000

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

---@param status? phub.once.status
local function show_run_ids(status)
  for _, run in ipairs(runs.list(status)) do
    out.line(out.plain(("for phub abandon --run %s: %s"):format(run.id, run.message)))
  end
end

-- Only its saved state shows that a sleeper is deleted.
---@param found phub.why.answer
---@param node phub.command.link
local function show_deletion(found, node)
  if found.hub ~= HUB or found.waiting ~= "asleep" then return end
  node:ask({ "states", found.hub, { found.id }, READ_MS }, 2 * READ_MS, function(entries)
    local packed = entries[1] and entries[1].packed
    if packed and is_deleted(found.hub, packed) then out.line "it is deleted, and stays until its keys expire" end
  end)
end

---@param found phub.why.answer
---@param node phub.command.link
function why.show(found, node)
  for _, holder in ipairs(found.nodes) do
    show_journal(holder.once)
    show_run_ids(holder.once)
  end
  show_deletion(found, node)
end

---@param found phub.why.answer
---@return boolean
function why.is_suspended(found)
  local once = found.nodes[1] and found.nodes[1].once
  return once and once.suspended and true or false
end

return why
