-- `phub simulate`: finds an application's mistakes with random calls on simulated nodes.
local command = require "phub.command"
local core = require "phub.core"
local out = require "phub.command.base.print"

local STDERR = 2
local TERMINAL_SECONDS, LOG_SECONDS = 0.05, 10 -- of CPU time between two reports of progress
local SPEC_HEAD = 'local testing = require "phub.testing"\n\n'

---@param text? string|integer
---@return integer?
local function to_integer(text) return math.tointeger(tonumber(text or "")) end

local function clear_progress()
  if core.is_terminal(STDERR) then io.stderr:write "\r\27[K" end
end

local shown_at = 0

--- Replaces the last line of a terminal, or adds a line to a log.
---@param text string
local function show_progress(text)
  local is_terminal = core.is_terminal(STDERR)
  if os.clock() < shown_at + (is_terminal and TERMINAL_SECONDS or LOG_SECONDS) then return end
  shown_at = os.clock()
  clear_progress()
  io.stderr:write(text, is_terminal and "" or "\n")
end

---@param path string
---@param specs string[]
---@return string? problem
local function write_specs(path, specs)
  local file, problem = io.open(path, "w")
  if not file then return problem end
  local _, write_problem = file:write(SPEC_HEAD, table.concat(specs, "\n"))
  local _, close_problem = file:close()
  return write_problem or close_problem
end

---@param count integer
---@param noun string
---@return string
local function counted(count, noun) return ("%d %s%s"):format(count, noun, count == 1 and "" or "s") end

---@param given table
---@return integer
local function run(given)
  local counts, specs = { error = 0, warning = 0, note = 0, unchecked = 0 }, {}
  local function report(severity, kind, text, spec)
    counts[severity] = counts[severity] + 1
    specs[#specs + 1] = spec
    clear_progress()
    out.line(("%s: %s: %s"):format(severity, kind, out.plain(text)))
    if spec then out.line("\n" .. spec) end
    out.flush()
  end
  local ok, result = pcall(require "phub.app.testing.simulation", {
    app = given[1], rules = given.rules, report = report, progress = show_progress,
    runs = to_integer(given.runs) or 100, seed = to_integer(given.seed) or 1,
  })
  clear_progress()
  if not ok then return command.misused(core.text(result)) end
  out.line(("%s, %s, %s, %d unchecked"):format(counted(result, "run"), counted(counts.error, "error"),
    counted(counts.warning, "warning"), counts.unchecked))
  local problem = out.flush() and given.spec and specs[1] and write_specs(given.spec, specs)
  if problem then out.complain("the findings cannot be written: " .. problem) end
  local has_failed = problem or counts.error > 0 or given.strict and counts.warning > 0
  return has_failed and command.NO or command.DONE
end

---@param given table
---@return string? problem
local function check(given)
  if (to_integer(given.runs or 1) or 0) < 1 then return "--runs: a positive integer expected" end
  if not to_integer(given.seed or 1) then return "--seed: an integer expected" end
  local existing = given.spec and core.real_path(given.spec)
  for _, input in ipairs { given[1], given.rules } do
    if existing and existing == core.real_path(input) then return "--spec would overwrite " .. input end
  end
end

return {
  summary = "finds mistakes in an application, with random calls and faults on simulated nodes",
  notes = "Prints each failure as a test for busted. The application reaches no service, database or storage.",
  arguments = "APP",
  least = 1,
  options = {
    rules = { value = "FILE", help = "what must always hold, the answers of services, users and values" },
    runs = { value = "N", help = "the number of runs (default: 100)" },
    seed = { value = "N", help = "the seed of the first run (default: 1)" },
    spec = { value = "FILE", help = "replace this file by the tests for the findings, if there are any" },
    strict = { help = "exit with 1 after warnings too" },
  },
  check = check,
  asks = false,
  run = run,
}
