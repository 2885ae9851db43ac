-- The console's requests about the whole cluster. They change nothing, and wake no child.
local collect = require "phub.command.console.collect"
local concurrently = require "phub.command.base.concurrently"
local core = require "phub.core"
local excerpt = require "phub.command.console.excerpt"
local json = require "phub.inspect.json"
local link = require "phub.command.base.link"
local members = require "phub.command.base.members"
local schema = require "phub.internal.schema"
local sorted_keys = require "phub.internal.sorted_keys"

local reads = {} ---@type table<string, phub.console.request>

local STATUS_MS = 1500 -- for the other nodes
local MEMORY_MS = 30000
local ANSWER_MS = 5000 -- for the node's answer, after its own timeout
local ABSENCES = { lost = " is lost", gone = " is gone, and no running node has seen it stop" }
local ABSENCE_ADVICE = "Start that node, or run `phub forget NODE` if it is gone for good."

local function is_text(value) return type(value) ~= "string" and "a string" or nil end

reads.pulse = { fields = {}, run = function(_, _, cluster)
  local presence, err = cluster:read_presence()
  if not presence then return nil, err end
  local states, hubs = json.object {}, {}
  for name, member in pairs(presence.nodes) do states[name] = member.state end
  for i, id in ipairs(cluster:hub_ids()) do hubs[i] = { id = id } end
  return { node = presence.node, states = states, hubs = hubs }
end }

-- The hubs report their own members. Only the console misses a node without a common hub, or one that no node has seen.
---@param problems phub.problem[]
---@param presence phub.presence
local function add_absent_nodes(problems, presence)
  for _, name in ipairs(sorted_keys(presence.nodes)) do
    local member = presence.nodes[name]
    if ABSENCES[member.state] and not member.is_missed then
      table.insert(problems, { kind = "absent_members", severity = "warning", count = 1,
        text = name .. ABSENCES[member.state], advice = ABSENCE_ADVICE })
    end
  end
end

reads.overview = { fields = {}, run = function(node, _, cluster)
  local presence, err = cluster:recent_presence()
  if not presence then return nil, err end
  local answers, errors = concurrently {
    status = function() return link.read_status(node, STATUS_MS) end,
    counters = function() return node:ask { "overview", "counters" } end,
  }
  if next(errors) then return nil, errors.status or errors.counters end
  members.add_other_hubs(node, answers.status, presence, ANSWER_MS)
  add_absent_nodes(answers.status.problems, presence)
  return answers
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
  local shown = { time = line.time, number = line.number, node = line.node, actor = line.actor, method = line.method,
    sender = line.sender, outcome = line.outcome, ms = line.ms, is_server = line.is_server, hub = line.hub }
  if line.outcome == "refused" then
    shown.result = excerpt(line.reason, line.reason_cut)
  elseif line.reason ~= nil then
    shown.error = core.text(line.reason)
  end
  if not line.args then return shown end
  shown.args = {}
  for i, arg in ipairs(line.args) do shown.args[i] = excerpt(arg, line.arg_cuts and line.arg_cuts[i]) end
  if line.result ~= nil then shown.result = excerpt(line.result, line.result_cut) end
  return shown
end

local TAIL_FIELDS = { reader = schema.string(64), target = is_text, hub = is_text, cursors = is_text,
  has_args = schema.boolean }

-- The cursors are text for the page, since they hold 64-bit integers.
reads.tail = { fields = TAIL_FIELDS, defaults = { has_args = false, hub = "" }, run = function(node, given)
  local cursors = require "phub.command.base.value".parse(given.cursors)
  if type(cursors) ~= "table" then cursors = {} end
  local filter = { target = given.target ~= "" and given.target or nil, has_args = given.has_args or nil }
  if filter.target and given.hub ~= "" then filter.hub = given.hub end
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
