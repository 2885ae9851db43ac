local command = require "phub.command"
local json = require "phub.inspect.json"
local out = require "phub.command.print"

local function keys(t)
  local list = {}
  for key in pairs(t) do list[#list + 1] = key end
  table.sort(list)
  return list
end

-- A child on its way is nothing to worry about.
local function is_well(hub)
  for why in pairs(hub.waiting) do
    if why ~= "moving" then return false end
  end
  return not hub.partitioned and not hub.storage_error and not hub.missing
end

local function describe(hub)
  local parts = {}
  for _, why in ipairs(keys(hub.waiting)) do parts[#parts + 1] = ("%d %s"):format(hub.waiting[why], why) end
  return parts[1] and table.concat(parts, ", ") or "-"
end

-- What the table does not show.
---@param hub phub.inspect.hub
local function show_remarks(hub)
  local function remark(text, ...) out.line(out.plain(("hub %s: " .. text):format(hub.id, ...))) end
  for _, node in ipairs(hub.drained or {}) do remark("%s is drained, until `phub drain --undo %s`", node, node) end
  for _, node in ipairs(hub.missing or {}) do remark("waits for the storage of %s; start or forget that node", node) end
  if hub.partitioned then
    remark(hub.lost_database and "has lost its database on this node" or "has no quorum on this node")
  end
  if hub.storage_error then remark("its storage cannot be written (%s)", hub.storage_error) end
end

local function show(status)
  out.line(("%s at %s, phub %s"):format(out.plain(status.node), status.address, status.version))
  local nodes = status.nodes[2] and #status.nodes .. " nodes" or "1 node"
  out.line(("%s in view: %s"):format(nodes, out.plain(table.concat(status.nodes, " "))))
  local rows = { { "HUB", "NODE", "CHILDREN", "WAITING" } }
  for _, hub in ipairs(status.hubs) do
    rows[#rows + 1] = { hub.id, "all", tostring(hub.children), describe(hub) }
    for _, node in ipairs(keys(hub.running)) do
      rows[#rows + 1] = { "", node, tostring(hub.running[node]), "" }
    end
    if hub.asleep then rows[#rows + 1] = { "", "(asleep)", tostring(hub.asleep), "" } end
  end
  if not rows[2] then return out.line "no hubs" end
  out.line ""
  out.columns(rows)
  for _, hub in ipairs(status.hubs) do show_remarks(hub) end
end

return {
  summary = "shows the reachable nodes, and how many children each hub runs on each",
  notes = [[
Exits with 1 if a hub has no quorum, cannot write its storage or is waiting for a missing node, or if children have
failed or are waiting for a node.]],
  asks = true,
  run = function(given, node)
    local status, err = node:ask { "status" }
    if not status then return command.failed(err) end
    if given.json then
      for _, hub in ipairs(status.hubs) do
        json.object(hub.running)
        json.object(hub.waiting)
      end
      out.json(status)
    else
      show(status)
    end
    for _, hub in ipairs(status.hubs) do
      if not is_well(hub) then return command.NO end
    end
  end,
}
