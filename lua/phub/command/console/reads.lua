-- The console's requests about the whole cluster. They change nothing, and wake no child.
local collect = require "phub.command.console.collect"
local json = require "phub.inspect.json"
local lines = require "phub.command.base.lines"
local link = require "phub.command.base.link"
local schema = require "phub.internal.schema"

local reads = {} ---@type table<string, phub.console.request>

local STATUS_MS = 1500 -- for the other nodes
local MEMORY_MS = 30000
local ANSWER_MS = 5000 -- for the node's answer, after its own timeout

local function is_text(value) return type(value) ~= "string" and "a string" or nil end

reads.overview = { fields = {}, run = function(node)
  local status, err = link.read_status(node, STATUS_MS)
  if not status then return nil, err end
  local counters, problem = node:ask { "overview", "counters" }
  return { status = status, counters = counters }, problem
end }

reads.busiest = { fields = {}, run = function(node) return node:ask { "measure", "busy", {} } end }
reads.largest = { fields = {}, run = function(node) return node:ask { "measure", "memory", {} } end }
reads.stored = { fields = {}, run = function(node)
  return node:ask({ "stored", {}, MEMORY_MS }, 2 * MEMORY_MS + ANSWER_MS)
end }
reads.memory = { fields = {}, run = function(node) return node:ask({ "memory", MEMORY_MS }, MEMORY_MS + ANSWER_MS) end }

---@param line phub.tail.line
---@return table
local function tail_line(line)
  return { time = line.time, number = line.number, node = line.node, actor = line.actor, method = line.method,
    sender = line.sender, outcome = line.outcome, text = lines.outcome(line), ms = line.ms,
    is_server = line.is_server }
end

-- The cursors are text for the page, since they hold 64-bit integers.
reads.tail = { fields = { reader = schema.string(64), target = is_text, cursors = is_text }, run = function(node, given)
  local cursors = require "phub.command.base.value".parse(given.cursors)
  if type(cursors) ~= "table" then cursors = {} end
  local filter = { target = given.target ~= "" and given.target or nil }
  local found, answer, err = collect(node, { "tail", "poll", "console " .. given.reader, filter, cursors })
  if err then return nil, err end
  local lost = 0
  for name, batch in pairs(answer.batches) do
    cursors[name] = batch.cursor
    lost = lost + batch.lost
  end
  for i, line in ipairs(found) do found[i] = tail_line(line) end
  return { lines = found, lost = lost, silent = answer.silent, cursors = json.encode(cursors) }
end }

return reads
