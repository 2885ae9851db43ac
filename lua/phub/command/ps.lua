local command = require "phub.command"
local json = require "phub.inspect.json"
local out = require "phub.command.base.print"
local processes = require "phub.command.processes"
local selected = require "phub.command.selected"

local MEMORY_MS, STORED_MS = 30000, 120000
local CLUSTER_MS = 2000 -- afterwards the list is shown as incomplete
local OTHER_LISTS = { "busy", "large", "queued", "processes", "memory", "stored", "suspended", "cause" }

-- There may be a million children. So a line is made of three strings, of which its part of the answer has two in
-- common, and lines are sorted as text, which needs no function of Lua's. A part is { ids, place }. The field
-- `mark` of a place is a word that is shown with its children.

local function add_lines(lines, ids, before, shown, after)
  local n = #lines
  for i = 1, #ids do lines[n + i] = before .. shown(ids[i]) .. after end
end

local function show_json(parts)
  local lines = {}
  for _, part in ipairs(parts) do
    local ids, place = table.unpack(part)
    local after = (',"%s":%s}'):format(place.node and "node" or "waiting", json.string(place.node or place.waiting))
    if place.mark then after = (',"%s":true%s'):format(place.mark, after) end
    add_lines(lines, ids, ('{"hub":%s,"id":'):format(json.string(place.hub)), json.string, after)
  end
  table.sort(lines)
  out.line("[" .. table.concat(lines, ",") .. "]")
end

local function show_text(parts)
  local lines, hub_width, id_width = {}, #"HUB", #"ID"
  for _, part in ipairs(parts) do
    local ids, place = table.unpack(part)
    hub_width = math.max(hub_width, out.width(out.plain(place.hub)))
    for i = 1, #ids do
      ids[i] = out.plain(ids[i])
      if #ids[i] > id_width then id_width = math.max(id_width, out.width(ids[i])) end
    end
  end
  local function padded(id) return out.padded(id, id_width) end
  for _, part in ipairs(parts) do
    local ids, place = table.unpack(part)
    local where = out.plain(place.node or ("(%s)"):format(place.waiting))
    if place.mark then where = ("%s (%s)"):format(where, place.mark) end
    add_lines(lines, ids, out.padded(out.plain(place.hub), hub_width), padded, where)
  end
  table.sort(lines)
  table.insert(lines, 1, out.padded("HUB", hub_width) .. padded "ID" .. "NODE")
  out.line(table.concat(lines, "\n"))
end

local function size(bytes)
  if bytes < 1 << 20 then return ("%.1f KiB"):format(bytes / 1024) end
  return ("%.1f MiB"):format(bytes / (1 << 20))
end

---@param lines string[][]
---@param usage phub.memory.node
local function add_memory_lines(lines, usage)
  for _, group in ipairs(usage.types) do
    local line = { usage.node, group.type or ("(hub %s)"):format(group.hub) }
    for _, part in ipairs { "total", "states", "rows", "keys", "journals", "tasks" } do
      table.insert(line, group[part] > 0 and size(group[part]) or "-")
    end
    table.insert(lines, line)
  end
  for _, part in ipairs { "connections", "rest", "total" } do
    table.insert(lines, { usage.node, ("(%s)"):format(part), size(usage[part]) })
  end
end

--- A list that lacks a wanted node is incomplete.
local function code_of(silent, given)
  for _, name in ipairs(silent) do
    if name == (given.node or name) then return command.NO end
  end
end

local function run_memory(given, node)
  local has_selection = given.busy or given.large or given.suspended or given.cause or given.hub or given.tag
  if has_selection then return command.misused "--memory can only be narrowed by --node" end
  local all, err = node:ask({ "memory", MEMORY_MS }, 2 * MEMORY_MS)
  if not all then return command.failed(err) end
  for _, name in ipairs(all.silent) do out.complain(name .. " has not answered") end
  local shown, lines = {}, { { "NODE", "TYPE", "MEMORY", "STATES", "ROWS", "KEYS", "JOURNALS", "TASKS" } }
  for _, usage in ipairs(all.nodes) do
    if usage.node == (given.node or usage.node) then
      table.insert(shown, usage)
      add_memory_lines(lines, usage)
    end
  end
  if given.json then out.json(shown) else out.columns(lines) end
  return code_of(all.silent, given)
end

local function run_stored(given, node)
  local has_selection = given.busy or given.large or given.memory or given.suspended or given.cause or given.tag
  if has_selection then return command.misused "--stored can only be narrowed by --hub and --node" end
  local all, err = node:ask({ "stored", { hub = given.hub, node = given.node }, STORED_MS }, 3 * STORED_MS)
  if not all then return command.failed(err) end
  for _, name in ipairs(all.silent) do out.complain(name .. " has not answered") end
  local function part(bytes)
    if not bytes then return "?" end
    return bytes > 0 and size(bytes) or "-"
  end
  local lines = { { "STORED", "REPLIES", "ROWS", "HUB", "ID", "NODES" } }
  for i, row in ipairs(all.rows) do
    local place = row.nodes[1] and table.concat(row.nodes, ", ") or "(database)"
    lines[i + 1] = { size(row.total), part(row.keys), part(row.rows), row.hub, row.id, place }
  end
  if given.json then out.json(all.rows) else out.columns(lines) end
  return code_of(all.silent, given)
end

-- What takes most: { title, value as text }
local MEASURES = {
  busy = { "BUSY", function(row) return ("%.1f %%"):format(row.busy * 100) end },
  memory = { "MEMORY", function(row) return ("%.1f KiB"):format(row.memory / 1024) end },
}

local function show_measured(rows, by)
  local title, text = table.unpack(MEASURES[by])
  local lines = { { title, "UNREAD", "HUB", "ID", "NODE" } }
  for i, row in ipairs(rows) do
    lines[i + 1] = { text(row), tostring(row.mailbox), row.hub, row.id, row.node }
  end
  out.columns(lines)
end

local function run_measured(by, filter, given, node)
  local all, err = node:ask { "measure", by, filter }
  if not all then return command.failed(err) end
  for _, name in ipairs(all.silent) do out.complain(name .. " has not answered: its children are not shown") end
  if given.json then out.json(all.rows) else show_measured(all.rows, by) end
  return code_of(all.silent, given)
end

---@param given table
---@return string? problem
local function check(given)
  for _, option in ipairs(OTHER_LISTS) do
    if given[option] and (given.meta or given.prefix) then return "--meta and --prefix do not apply to --" .. option end
  end
  return (select(2, selected.selector_of(given)))
end

--- The parts of the list and its gaps, as `selected.list` returns them. Only a selector is worth a scan of the database.
local function list(filter, given, node)
  if given.tag or given.meta or given.prefix then
    local parts, gaps = selected.list(given, node, CLUSTER_MS)
    local needs_older_question = not parts and gaps.code == "not_supported" and not (given.meta or given.prefix)
    if not needs_older_question then return parts, gaps end
  end
  local parts = {}
  local ok, err = node:ask({ "children", filter }, nil, function(...) parts[#parts + 1] = { ... } end)
  if not ok then return nil, err end
  return parts, {}
end

return {
  summary = "lists the children and their nodes, or all processes",
  notes = "For a child that is not running, the reason is shown instead of a node. Use `phub why` for details.",
  check = check,
  asks = true,
  options = selected.with_options("list only", {
    hub = { value = "ID", help = "list only the children of this hub" },
    busy = { help = "list the 20 children in the cluster that currently use the most CPU time" },
    large = { help = "list the 20 children in the cluster that use the most memory" },
    queued = { help = "list the 20 children in the cluster with the most unread messages" },
    processes = { help = "list all processes instead of the children, also with --busy, --large or --queued" },
    memory = { help = "break each node's memory down by actor type" },
    stored = { help = "list the 20 children that take the most disk space, with their replies and rows" },
  }),
  run = function(given, node)
    local filter = { hub = given.hub, node = given.node, tag = given.tag }
    if command.refuse_node(given.node) then return command.WRONG_USE end
    if given.processes or given.queued then return processes.show(given, node) end
    if given.stored then return run_stored(given, node) end
    if given.memory then return run_memory(given, node) end
    if given.busy and given.large then return command.misused "--busy or --large expected, not both" end
    if given.busy or given.large then return run_measured(given.busy and "busy" or "memory", filter, given, node) end
    local parts, gaps = list(filter, given, node)
    if not parts then return command.failed(gaps) end
    command.extension.refine_children(parts, filter, given, node)
    if given.json then show_json(parts) else show_text(parts) end
    for _, gap in ipairs(gaps) do out.complain(("the list of hub %s may be incomplete: %s"):format(gap.hub, gap)) end
    return gaps[1] and command.NO
  end,
}
