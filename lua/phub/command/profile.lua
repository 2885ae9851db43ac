-- `phub profile`. The nodes' side is phub/inspect/profile.
local command = require "phub.command"
local core = require "phub.core"
local out = require "phub.command.base.print"

local MAX_SECONDS = 3600
local SHOWN = 20
local ANSWER_MS = 30000

---@class phub.profile.row
---@field ms integer
---@field name? string  nil: phub's own work for the entry
---@field place? string
---@field entry? string

--- The program's functions, and then phub's work for each entry.
---@param stacks phub.profile.stack[]
---@return phub.profile.row[]
local function rank(stacks)
  local rows, by_key = {}, {}
  for _, stack in ipairs(stacks) do
    if stack.place or stack.entry then
      local key = ("%s %s"):format(stack.place, stack.entry)
      if not by_key[key] then
        by_key[key] = { ms = 0, name = stack.name, place = stack.place, entry = stack.entry }
        table.insert(rows, by_key[key])
      end
      by_key[key].ms = by_key[key].ms + stack.ms
    end
  end
  table.sort(rows, function(a, b)
    if (a.place == nil) ~= (b.place == nil) then return a.place ~= nil end
    return a.ms > b.ms
  end)
  return rows
end

---@param list { ms: integer }[]
---@return integer
local function sum(list)
  local ms = 0
  for _, each in ipairs(list) do ms = ms + each.ms end
  return ms
end

---@param rows phub.profile.row[]
---@param total integer
local function print_rows(rows, total)
  local lines = {}
  local function add(ms, ...)
    table.insert(lines, { ("%5.1f%%"):format(100 * ms / math.max(total, 1)), ("%6d ms"):format(ms), ... })
  end
  local others = {}
  for i, row in ipairs(rows) do
    local is_shown = i <= SHOWN or row.ms >= total / SHOWN
    if is_shown then add(row.ms, row.name or "(phub)", row.place or "", row.entry or "") end
    if not is_shown then table.insert(others, row) end
  end
  if others[1] then add(sum(others), ("(%d more)"):format(#others)) end
  add(total - sum(rows), "(phub)")
  out.columns(lines)
end

---@param stacks phub.profile.stack[]
---@param total integer
local function print_folded(stacks, total)
  local weights, lines = { ["(phub's core)"] = total - sum(stacks) }, {}
  for _, stack in ipairs(stacks) do
    local frames = { stack.entry or "(other)", table.unpack(stack.frames) }
    for i, frame in ipairs(frames) do frames[i] = out.plain(frame):gsub(";", ",") end
    local path = table.concat(frames, ";")
    weights[path] = (weights[path] or 0) + stack.ms
  end
  for path, ms in pairs(weights) do
    if ms > 0 then table.insert(lines, { path = path, ms = ms }) end
  end
  table.sort(lines, function(a, b) return a.ms > b.ms end)
  for _, line in ipairs(lines) do out.line(line.path .. " " .. line.ms) end
end

---@param given table
---@param node phub.command.link
---@return integer?
local function run(given, node)
  local seconds = tonumber(given.seconds or 10)
  if not seconds or seconds <= 0 or seconds > MAX_SECONDS then
    return command.misused(("--seconds: a number above 0 and up to %d expected"):format(MAX_SECONDS))
  end
  if given.folded and given.json then return command.misused "--folded and --json exclude each other" end
  if command.refuse_node(given.node) then return command.WRONG_USE end

  local stacks, ms = {}, seconds * 1000
  local answer, err = node:ask({ "profile", "all", core.node_self(), ms, given.node }, ms + ANSWER_MS,
    function(more) table.move(more, 1, #more, #stacks + 1, stacks) end)
  if not answer then return command.failed(assert(err)) end
  for name, failure in pairs(answer.failed) do out.complain(("%s is not in the profile: %s"):format(name, failure)) end
  for _, name in ipairs(answer.expired) do out.complain(name .. " has lost this command, and has stopped early") end
  if not next(answer.cpu_ms) then return command.NO end

  local total, count = 0, 0
  for _, cpu_ms in pairs(answer.cpu_ms) do
    total = total + cpu_ms
    count = count + 1
  end
  total = math.max(total, sum(stacks))
  if given.json then
    out.json { seconds = seconds, cpu_ms = answer.cpu_ms, functions = rank(stacks) }
  elseif given.folded then
    print_folded(stacks, total)
  else
    print_rows(rank(stacks), total)
    out.line(("%d ms of CPU time in %g s, on %d node%s"):format(total, seconds, count, count == 1 and "" or "s"))
  end
  local is_incomplete = next(answer.failed) or answer.expired[1]
  return is_incomplete and command.NO
end

return {
  summary = "samples the Lua code of running nodes, and prints the functions that take the most CPU time",
  notes = [[
A line has a function of the program, its file and line, and the method, reader, view, route or task that ran it.
Its time includes the functions of Lua and phub that it calls. Waiting and offloaded functions do not count.]],
  asks = true,
  options = {
    seconds = { value = "SECONDS", help = "how long to sample (default: 10)" },
    node = { value = "NODE", help = "sample only this node (default: all)" },
    folded = { help = "print whole stacks with their ms, for speedscope and flamegraph.pl" },
  },
  run = run,
}
