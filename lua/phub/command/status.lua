local command = require "phub.command"
local concurrently = require "phub.command.base.concurrently"
local json = require "phub.inspect.json"
local labels = require "phub.internal.labels"
local link = require "phub.command.base.link"
local members = require "phub.command.base.members"
local out = require "phub.command.base.print"
local sorted_keys = require "phub.internal.sorted_keys"

local OTHERS_MS = 3000 -- for the other nodes to report their problems
local NAMED_CHILDREN = 10

local function describe(hub)
  local parts = {}
  for _, why in ipairs(sorted_keys(hub.waiting)) do parts[#parts + 1] = ("%d %s"):format(hub.waiting[why], why) end
  return parts[1] and table.concat(parts, ", ") or "-"
end

---@param problem phub.problem
local function show_children(problem)
  local ids = problem.children or {}
  if not ids[1] or ids[1] == problem.child and not ids[2] then return end
  local rest = math.max(#ids - NAMED_CHILDREN, 0) + (problem.unlisted or 0)
  local named = table.concat(ids, ", ", 1, math.min(#ids, NAMED_CHILDREN))
  out.line(out.plain("  children: " .. named .. (rest > 0 and (" and %d more (see --json)"):format(rest) or "")))
end

-- Problems with the same advice are adjacent, and share it.
---@param problems phub.problem[]
local function show_problems(problems)
  if problems[1] then out.line "\nPROBLEMS" end
  for i, problem in ipairs(problems) do
    local nodes = problem.nodes and (" [%s]"):format(table.concat(problem.nodes, ", ")) or ""
    out.line(out.plain((problem.hub and ("hub %s: "):format(problem.hub) or "") .. problem.text .. nodes))
    show_children(problem)
    if problem.advice ~= (problems[i + 1] or {}).advice then out.line("  " .. out.plain(problem.advice)) end
  end
end

---@param status phub.inspect.status
local function show_zones(status)
  if not status.zones then return end
  local groups = {}
  for _, node in ipairs(status.nodes) do
    local zone = status.zones[node]
    local title = zone and "zone " .. zone or "no known zone"
    groups[title] = groups[title] or {}
    table.insert(groups[title], node)
  end
  for _, title in ipairs(sorted_keys(groups)) do
    out.line(out.plain(("%s: %s"):format(title, table.concat(groups[title], " "))))
  end
end

--- Zones have lines of their own.
---@param status phub.inspect.status
local function show_labels(status)
  local groups = {}
  for _, node in ipairs(sorted_keys(status.labels or {})) do
    local others = {}
    for name, text in pairs(status.labels[node]) do others[name] = name ~= "zone" and text or nil end
    local title = labels.text(others)
    groups[title] = groups[title] or {}
    table.insert(groups[title], node)
  end
  groups[""] = nil
  for _, title in ipairs(sorted_keys(groups)) do
    out.line(out.plain(("labels %s: %s"):format(title, table.concat(groups[title], " "))))
  end
end

local LINK_TITLES = { clear = "links in clear text", tls = "encrypted links" }

---@param status phub.inspect.status
local function show_links(status)
  for _, protection in ipairs(sorted_keys(LINK_TITLES)) do
    local nodes = {}
    for _, node in ipairs(sorted_keys(status.links or {})) do
      if status.links[node] == protection then table.insert(nodes, node) end
    end
    if nodes[1] then out.line(out.plain(("%s: %s"):format(LINK_TITLES[protection], table.concat(nodes, " ")))) end
  end
end

local function show(status)
  out.line(("%s at %s, phub %s"):format(out.plain(status.node), status.address, status.version))
  local nodes = status.nodes[2] and #status.nodes .. " nodes" or "1 node"
  out.line(("%s in view: %s"):format(nodes, out.plain(table.concat(status.nodes, " "))))
  if status.cluster then out.line("cluster " .. out.plain(status.cluster)) end
  show_links(status)
  show_zones(status)
  show_labels(status)
  local rows = { { "HUB", "NODE", "CHILDREN", "WAITING" } }
  for _, hub in ipairs(status.hubs) do
    rows[#rows + 1] = { hub.id, "all", tostring(hub.children), describe(hub) }
    for _, node in ipairs(sorted_keys(hub.running)) do
      rows[#rows + 1] = { "", node, tostring(hub.running[node]), "" }
    end
    if hub.asleep then rows[#rows + 1] = { "", "(asleep)", tostring(hub.asleep), "" } end
  end
  if not rows[2] then return out.line "no hubs" end
  out.line ""
  out.columns(rows)
  command.extension.show_tasks(status)
  for _, hub in ipairs(status.hubs) do
    for _, node in ipairs(hub.drained or {}) do
      out.line(out.plain(("hub %s: %s is drained, until `phub drain --undo %s`"):format(hub.id, node, node)))
    end
  end
end

return {
  summary = "shows the reachable nodes, how many children each hub runs on each, and what is wrong",
  notes = "Exits with 1 if it lists a problem, on any reachable node. In a rolling restart, wait for phub ready.",
  asks = true,
  run = function(given, node)
    local answers, errors = concurrently {
      status = function() return link.read_status(node, OTHERS_MS) end,
      presence = function() return members.read(node, {}, OTHERS_MS) end,
    }
    local status = answers.status
    if not status then return command.failed(errors.status) end
    if answers.presence then members.add_other_hubs(node, status, answers.presence, OTHERS_MS) end
    local cluster = node:ask { "identity" }
    status.cluster = cluster and cluster.id
    if given.json then
      for _, hub in ipairs(status.hubs) do
        json.object(hub.running)
        json.object(hub.waiting)
      end
      out.json(status)
    else
      show(status)
      show_problems(status.problems)
      command.extension.show_errors(status)
    end
    return status.problems[1] and command.NO
  end,
}
