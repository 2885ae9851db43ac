-- Rows and checks: printed as they come, and kept for build/bench.json.
--
-- A ratio says how many times better phub is than what it stands beside, whether more or less is
-- better: 2.00 is twice as fast, or half the memory.
local json = require "dkjson"
local measure = require "spec.bench.measure"

local report = {}
local Report = {}
Report.__index = Report

local FORMAT = "%-44s %5s %9s %14s %10s %10s | %-38s %7s"
local AGAINST_FORMAT = " | %14s %10s %7s %7s %7s"

local function grouped(v)
  local s = ("%.0f"):format(v)
  return (s:reverse():gsub("(%d%d%d)", "%1,"):reverse():gsub("^,", ""))
end

local function short(v, unit)
  if v == nil then return "" end
  if unit == "s" then
    if v >= 1 then return ("%.2f s"):format(v) end
    return v >= 1e-3 and ("%.2f ms"):format(v * 1e3) or ("%.2f us"):format(v * 1e6)
  end
  if unit == "count" then return ("%.2f"):format(v) end
  if unit == "%" then return ("%.2f %%"):format(v) end
  return grouped(v) .. (unit == "bytes" and " B" or unit == "bytes/s" and " B/s" or unit)
end

local function ratio(value, reference, unit)
  if value == 0 or reference == 0 then return nil end
  return unit == "/s" and value / reference or reference / value
end

local function figure(v)
  if not v then return "" end
  return v >= 100 and grouped(v) or ("%.2f"):format(v)
end

---@class bench.row
---@field key string  names the measure; with `nodes` and `n` it identifies the row
---@field what string
---@field nodes integer
---@field n? integer  children
---@field value number
---@field unit "/s"|"s"|"bytes"|"bytes/s"|"%"|"count"
---@field p99? number
---@field max? number
---@field runs? number[]  what value is the median of
---@field limit? { what: string, value: number, unit?: string }  what the machine can do
---@field growth? number  the value over that at a tenth of the size
---@field load? number  the machine's load average when it was measured

-- The rows of the same measure, one for each round.
local function rounds_of(self, r)
  local rows = {}
  for _, x in ipairs(self.rows) do
    if x.key == r.key and x.nodes == r.nodes and x.n == r.n then rows[#rows + 1] = x end
  end
  return rows
end

local function median_of(rows, get)
  local values = {}
  for _, r in ipairs(rows) do values[#values + 1] = get(r) end
  return measure.median(values)
end

local function put_medians(rows, into)
  for _, field in ipairs { "value", "p99", "max" } do
    into[field] = median_of(rows, function(r) return r[field] end)
  end
  local limit = median_of(rows, function(r) return r.limit and r.limit.value end)
  into.limit = limit and { what = rows[1].limit.what, value = limit }
  return into
end

-- Turns the row of the last round into that of all rounds. Each ratio compares two neighbours in time.
local function compare(self, r)
  local own, others = rounds_of(self.earlier, r), rounds_of(self.against, r)
  own[#own + 1] = r
  r.ratios = {}
  for i = 1, math.min(#own, #others) do r.ratios[#r.ratios + 1] = ratio(own[i].value, others[i].value, r.unit) end
  put_medians(own, r)
  if #others == 0 then return "" end
  r.against, r.to_against = put_medians(others, {}), measure.median(r.ratios)
  return AGAINST_FORMAT:format(short(r.against.value, r.unit), short(r.against.p99, r.unit), figure(r.to_against),
    figure(measure.percentile(r.ratios, 0)), figure(measure.percentile(r.ratios, 1)))
end

--- Keeps a row without printing it. Returns the columns that compare it with another revision.
---@param r bench.row
---@return string
function Report:add(r)
  local comparison = self.against and compare(self, r) or ""
  r.load = require "luv".loadavg()
  r.to_limit = r.limit and ratio(r.value, r.limit.value, r.unit)
  self.rows[#self.rows + 1] = r
  return comparison
end

---@param r bench.row
function Report:row(r)
  local comparison = self:add(r)
  local limit = r.limit and ("%s %s"):format(short(r.limit.value, r.unit), r.limit.what) or ""
  self:print(FORMAT:format(r.what, r.nodes, r.n and grouped(r.n) or "", short(r.value, r.unit),
    short(r.p99, r.unit), short(r.max, r.unit), limit, figure(r.to_limit)) .. comparison)
  return r
end

function Report:print(line)
  if self.revision then return end
  print((line:gsub("%s+$", "")))
  io.stdout:flush()
end

function Report:header()
  self:print(FORMAT:format("", "nodes", "children", "phub", "p99", "longest", "baseline", "ratio")
    .. (self.against and AGAINST_FORMAT:format(self.against.revision, "p99", "ratio", "lowest", "highest") or ""))
end

--- A comparison that should hold; a miss is told and fails nothing.
---@param ok boolean
function Report:check(name, ok, detail)
  self.checks[#self.checks + 1] = { name = name, ok = ok, detail = detail }
end

--- Checks that a row reaches a ratio to its baseline.
---@param r bench.row
---@param least number
function Report:check_ratio(r, least)
  self:check(("%s: %.2f of the baseline (%s)"):format(r.what, least, r.limit.what), r.to_limit >= least,
    ("%.2f"):format(r.to_limit))
end

--- Checks that a latency stays within a bound.
---@param seconds number
---@param most number
function Report:check_latency(name, seconds, most)
  self:check(("%s: at most %g ms"):format(name, most * 1000), seconds <= most, short(seconds, "s"))
end

--- The row with this key.
function Report:find(key, nodes, n)
  for _, r in ipairs(self.rows) do
    if r.key == key and (not nodes or r.nodes == nodes) and (not n or r.n == n) then return r end
  end
end

function Report:print_checks()
  self:print("")
  for _, c in ipairs(self.checks) do
    self:print(("%-6s  %s: %s"):format(c.ok and "holds" or "MISSED", c.name, c.detail))
  end
end

--- Writes rows and checks, with what is known of the run.
function Report:write(path, about)
  local file <close> = assert(io.open(path, "w"))
  assert(file:write(json.encode({ about = about, rows = self.rows, checks = self.checks }, { indent = true }), "\n"))
end

---@param options { against?: table, revision?: string }  `revision`: the report collects the rows of that revision
---  and prints nothing. `against`: such a report, whose rows are printed beside these. `earlier` then collects this
---  tree's rounds before the last one.
function report.new(options)
  return setmetatable({ rows = {}, checks = {}, against = options.against, revision = options.revision,
    earlier = options.against and report.new { revision = "this tree" } }, Report)
end

return report
