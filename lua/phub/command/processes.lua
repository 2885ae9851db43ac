-- `phub ps --processes` and `phub ps --queued`. The nodes' side is phub/inspect/processes.
local command = require "phub.command"
local inspection = require "phub.command.base.inspection"
local out = require "phub.command.base.print"

local processes = {}

local MOST = 20 -- rows of a ranking
local ANSWER_MS = 30000

---@class phub.command.measure
---@field option string
---@field by phub.processes.measure
---@field title? string  of a further column
---@field text? fun(value: number, row: phub.processes.row): string

---@type phub.command.measure[]
local MEASURES = {
  { option = "busy", by = "busy", title = "BUSY", text = function(share) return ("%.1f %%"):format(share * 100) end },
  { option = "large", by = "memory", title = "MEMORY",
    text = function(bytes, row) return ("%s%.1f KiB"):format(row.has_more_memory and ">" or "", bytes / 1024) end },
  { option = "queued", by = "mailbox" },
}

---@param row phub.processes.row
---@return string
local function name_of(row)
  if row.id then return ("%s (hub %s)"):format(row.id, row.hub) end
  return row.name or "-"
end

---@param rows phub.processes.row[]
---@param measure? phub.command.measure
local function show(rows, measure)
  local lines = { { "UNREAD", "PID", "KIND", "NAME", "ACTIVITY", "CODE" } }
  for i, row in ipairs(rows) do
    lines[i + 1] = { tostring(row.mailbox), row.pid, row.kind, name_of(row), row.activity, row.at or row.module or "" }
  end
  if measure and measure.title then
    for i, line in ipairs(lines) do
      table.insert(line, 1, i == 1 and measure.title or measure.text(rows[i - 1][measure.by], rows[i - 1]))
    end
  end
  out.columns(lines)
end

-- By node, the oldest first. Sorting the keys needs no function of Lua's.
---@param rows phub.processes.row[]
---@return phub.processes.row[]
local function sorted(rows)
  local keys, by_key = {}, {}
  for i, row in ipairs(rows) do
    keys[i] = ("%s %16s"):format(row.node, row.pid:match "%d+>$")
    by_key[keys[i]] = row
  end
  table.sort(keys)
  for i, key in ipairs(keys) do rows[i] = by_key[key] end
  return rows
end

---@param given table
---@param node phub.command.link
---@return integer?
function processes.show(given, node)
  if given.stored or given.memory or given.suspended or given.cause or given.all then
    return command.misused "--processes and --queued combine only with --busy, --large, --hub, --node and --tag"
  end
  local measure
  for _, each in ipairs(MEASURES) do
    if given[each.option] and measure then
      return command.misused "only one of --busy, --large and --queued expected"
    end
    if given[each.option] then measure = each end
  end
  local filter, rows = { hub = given.hub, node = given.node, tag = given.tag, has_all = given.processes }, {}
  local answer, err = node:ask({ "processes", "list", filter, measure and { by = measure.by, most = MOST } }, ANSWER_MS,
    function(more) table.move(more, 1, #more, #rows + 1, rows) end)
  if not answer then return command.failed(assert(err)) end
  for _, gap in ipairs(inspection.gaps(answer.failed)) do out.complain(gap) end
  if given.node and answer.failed[given.node] then
    return answer.failed[given.node].code == "not_supported" and command.NO or command.UNREACHABLE
  end
  rows = measure and answer.rows or sorted(rows)
  if given.json then out.json(rows) else show(rows, measure) end
  return next(answer.failed) and command.NO
end

return processes
