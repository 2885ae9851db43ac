-- What `phub ps` shows of suspended children and deleted actors.
local command = require "phub.command"
local suspended = require "phub.app.command.suspended"

local ps = {}

local HUB = "actors"
local MARKS_MS = 1000

local OPTIONS = {
  suspended = { help = "list the suspended children, with their errors" },
  cause = { value = "CAUSE", help = "list only those with this cause" },
  all = { help = "also list deleted actors that stay for their keys or messages" },
}

-- Moves the suspended children into parts of their own. Those of a node that does not answer at once stay unmarked.
local function mark_suspended(parts, filter, node)
  local by_hub = {}
  node:ask({ "suspended", filter }, MARKS_MS, function(children)
    for _, child in ipairs(children) do
      by_hub[child.hub] = by_hub[child.hub] or {}
      by_hub[child.hub][child.id] = true
    end
  end)
  for i = 1, #parts do
    local ids, place = table.unpack(parts[i])
    local is_suspended = place.node and by_hub[place.hub]
    if is_suspended then
      local marked, others = {}, {}
      for _, id in ipairs(ids) do table.insert(is_suspended[id] and marked or others, id) end
      parts[i] = { others, place }
      table.insert(parts, { marked, { hub = place.hub, node = place.node, mark = "suspended" } })
    end
  end
end

-- A deleted actor stays a child until its keys expire. Only the nodes with its records know that it is deleted.
local function omit_deleted(parts, node)
  local is_deleted = {}
  node:ask({ "ended", HUB, MARKS_MS }, nil, function(ids)
    for _, id in ipairs(ids) do is_deleted[id] = true end
  end)
  for _, part in ipairs(next(is_deleted) and parts or {}) do
    local ids, place = table.unpack(part)
    if place.hub == HUB then
      part[1] = {}
      for _, id in ipairs(ids) do
        if not is_deleted[id] then table.insert(part[1], id) end
      end
    end
  end
end

---@param parts table[]  see phub.command.ps
---@param filter phub.inspect.filter
---@param given table
---@param node phub.command.link
function ps.refine(parts, filter, given, node)
  if not given.all then omit_deleted(parts, node) end
  mark_suspended(parts, filter, node)
end

---@type phub.command.addition
function ps.extend(own)
  local function run(given, node)
    local wants_suspended = given.suspended or given.cause
    local wants_other_list = given.processes or given.queued or given.stored or given.memory
    if not wants_suspended or wants_other_list then return own.run(given, node) end
    if command.refuse_node(given.node) then return command.WRONG_USE end
    return suspended.show(given, node)
  end
  return { options = OPTIONS, run = run }
end

return ps
