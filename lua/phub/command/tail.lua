-- `phub tail`. The nodes' side is phub/inspect/tail.lua.
local command = require "phub.command"
local core = require "phub.core"
local lines = require "phub.command.base.lines"
local link = require "phub.command.base.link"
local out = require "phub.command.base.print"
local timestamp = require "phub.internal.timestamp"

local LOOK_MS = 100
local OBSTACLES = { not_supported = "has no actors" }

local function is_before(a, b)
  if a.time ~= b.time then return a.time < b.time end
  if a.node ~= b.node then return a.node < b.node end
  return a.number < b.number
end

-- Names the nodes whose methods are not shown: each once, until they are.
local function report_nodes(nodes, reported)
  local count = 0
  for node, state in pairs(nodes) do
    if state == true then
      count = count + 1
    elseif state ~= reported[node] then
      out.complain(("%s %s: its methods are not shown"):format(node, OBSTACLES[state] or "has not answered"))
    end
  end
  if not next(reported) then
    out.complain(("waiting for methods on %d node%s"):format(count, count == 1 and "" or "s"))
  end
end

local function show(line, as_json)
  if not as_json then return out.line(lines.method(line)) end
  line.time = timestamp.precise_utc(line.time --[[@as integer]])
  line.number, line.ms = nil, math.floor(line.ms * 1000) / 1000
  out.json(line)
end

---@return phub.error?
local function show_next(node, cursors, as_json)
  local found = {}
  local batches, err = node:ask({ "tail", "take_all", core.node_self(), cursors }, nil,
    function(more) table.move(more, 1, #more, #found + 1, found) end)
  if not batches then return err end
  table.sort(found, is_before)
  for _, line in ipairs(found) do show(line, as_json) end
  for name, batch in pairs(batches) do
    cursors[name] = batch.cursor
    if batch.lost > 0 and as_json then out.json { lost = batch.lost, node = name } end
    if batch.lost > 0 and not as_json then out.line(lines.lost(batch.lost, name)) end
  end
end

---@return phub.error?  nil if the output cannot be written
local function follow(given, node)
  local cursors, reported, err = {}, {}, nil
  core.spawn(function()
    local question = { "tail", "keep_open", core.node_self(), { target = given[1], has_args = given.args } }
    local _, problem = node:ask(question, math.huge, function(_, nodes)
      report_nodes(nodes, reported)
      reported = nodes
    end)
    err = problem or core.error("noconnection", node.node .. " has ended the tail")
  end)
  while not err and out.flush() do
    core.sleep(LOOK_MS)
    err = next(reported) and show_next(node, cursors, given.json) or err
  end
  return err
end

local function run(given, node)
  while true do
    local err = follow(given, node)
    if not err then return nil end
    node = link.reopen(node, err, given.at)
    if not node then return command.failed(err) end
  end
end

return {
  summary = "prints each method of an actor or callback of a server as it ends, on all nodes, until interrupted",
  notes = [[
A plain server is named by its child id, registered name or pid. Without a target, all actors are shown.
A line has the time, the actor, the method, the sender, the outcome and the duration. With --json, each line is a
separate object. Nothing is stored: if the output is too slow, lines are lost, and a line says how many.]],
  arguments = "[TYPE|ID|NAME|PID]",
  most = 1,
  asks = true,
  options = { args = { help = "also print arguments and results, or messages and replies, which may be secrets" } },
  run = run,
}
