-- The table of the section `breadth`, and its worst rows.
local summary = {}
local Summary = {}
Summary.__index = Summary

local FORMAT = "%-62s %10s %10s %7s | %-28s %6s"
local MOST_GROWTH, WORST = 2, 10

local function microseconds(seconds)
  if not seconds then return "" end
  local value = seconds * 1e6
  if value >= 100 then return ("%.0f"):format(value) end
  return ("%.3g"):format(value)
end

local function times(factor) return factor and ("%.1f"):format(factor) or "" end

local function format(name, row)
  local baseline = row.baseline and microseconds(row.baseline.value) .. " " .. row.baseline.what or ""
  return FORMAT:format(name, microseconds(row.costs[1]), microseconds(row.costs[2]), times(row.growth), baseline,
    times(row.over_baseline))
end

--- Prints the rows of a group, and adds them to the report.
function Summary:add(group, sizes, rows)
  local title = ("%s (us of CPU time; by %s)"):format(group.name, group.counts)
  self.report:print("\n" .. FORMAT:format(title, sizes[1], sizes[2] or "", "growth", "baseline", "times"))
  for _, row in ipairs(rows) do
    local cost = assert(row.costs[#sizes], row.what)
    row.growth = row.costs[2] and row.costs[2] / row.costs[1]
    row.over_baseline = row.baseline and cost / row.baseline.value
    row.badness = math.max(row.growth or 0, row.over_baseline or 0)
    table.insert(self.rows, row)
    local comparison = self.report:add {
      key = ("breadth_%s_%s"):format(group.name, (row.what:gsub("%W+", "_"))), what = row.what, nodes = 1,
      n = sizes[#sizes], unit = "s", value = cost, growth = row.growth, limit = row.baseline,
    }
    self.report:print(format("  " .. row.what, row) .. comparison)
  end
end

--- Prints the rows with the highest growth, or multiple of their baseline.
function Summary:finish()
  table.sort(self.rows, function(a, b) return a.badness > b.badness end)
  self.report:print("\n" .. FORMAT:format("the worst rows", "usual", "tenfold", "growth", "baseline", "times"))
  local growing = 0
  for i, row in ipairs(self.rows) do
    if i <= WORST then self.report:print(format(("  %s: %s"):format(row.group, row.what), row)) end
    if row.growth and row.growth > MOST_GROWTH then growing = growing + 1 end
  end
  if not self.has_growth then return end
  self.report:check(("at ten times the size, an item costs at most %d times as much"):format(MOST_GROWTH), growing == 0,
    ("%d of %d rows cost more"):format(growing, #self.rows))
end

function summary.new(b)
  return setmetatable({ report = b.report, has_growth = b.full, rows = {} }, Summary)
end

return summary
