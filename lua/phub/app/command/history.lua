-- `phub history`. The node's side is phub/app/actor/observe/history.lua.
local command = require "phub.command"
local json = require "phub.inspect.json"
local lines = require "phub.command.base.lines"
local out = require "phub.command.base.print"
local timestamp = require "phub.internal.timestamp"

local TIMEOUT_MS, ANSWER_MS = 10000, 5000

local function changes_text(entry)
  local parts = {}
  for field, change in pairs(entry.changes) do
    local old, new = lines.value(change.old, change.old_cut), lines.value(change.new, change.new_cut)
    parts[#parts + 1] = ("%s: %s -> %s"):format(field, old, new)
  end
  for name, count in pairs(entry.rows or {}) do
    parts[#parts + 1] = ("%s: %d %s"):format(name, count, count == 1 and "row" or "rows")
  end
  table.sort(parts)
  if entry.omitted then parts[#parts + 1] = ("%d fields not recorded"):format(entry.omitted) end
  return table.concat(parts, ", ")
end

-- An entry that omits fields may have changed this one.
local function with_field(entries, field)
  local kept = {}
  for _, entry in ipairs(entries) do
    local change, rows = entry.changes[field], entry.rows and entry.rows[field]
    entry.changes, entry.rows = { [field] = change }, rows and { [field] = rows }
    if change or rows then entry.omitted = nil end
    if change or rows or entry.omitted then kept[#kept + 1] = entry end
  end
  return kept
end

local function print_json(entries)
  for _, entry in ipairs(entries) do
    entry.time = timestamp.precise_utc(entry.time --[[@as integer]])
    json.object(entry.changes)
    out.json(entry)
  end
end

local function print_text(entries)
  local rows = {}
  for i, entry in ipairs(entries) do
    rows[i] = { tostring(entry.number), timestamp.precise_utc(entry.time), entry.method, lines.cell(entry.sender),
      lines.outcome(entry), changes_text(entry) .. (entry.trace_id and "  trace " .. entry.trace_id or "") }
  end
  out.columns(rows)
end

return {
  summary = "prints which methods have changed an actor, and who sent them",
  notes = "The actor's type needs the option history. With --json, each entry is a separate object.",
  arguments = "ID",
  least = 1,
  asks = true,
  options = { field = { value = "NAME", help = "only the changes of this top-level field or collection" } },
  run = function(given, node)
    local entries = {}
    local ok, err = node:ask({ "actor_history", given[1], TIMEOUT_MS }, TIMEOUT_MS + ANSWER_MS,
      function(more) table.move(more, 1, #more, #entries + 1, entries) end)
    if not ok then return command.failed(err) end
    if given.field then entries = with_field(entries, given.field) end
    if given.json then print_json(entries) else print_text(entries) end
  end,
}
