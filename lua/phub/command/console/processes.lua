-- The console's requests about hubs and processes. They change nothing, and wake no child.
--
-- Values are sent as the text that `phub inspect` prints.
local concurrently = require "phub.command.base.concurrently"
local core = require "phub.core"
local inspection = require "phub.command.base.inspection"
local out = require "phub.command.base.print"
local render = require "phub.inspect.values.render"
local schema = require "phub.internal.schema"
local sorted_keys = require "phub.internal.sorted_keys"
local why = require "phub.inspect.why"

local requests = {} ---@type table<string, phub.console.request>

local ANSWER_MS = 30000
local ROWS = 100
local EXPLAINED = 5 -- children that wait for the same reason
local IS_ROUTINE = { asleep = true, moving = true }
local IS_MEASURE = { busy = true, memory = true, mailbox = true, received = true }

local function is_text(value) return type(value) ~= "string" and "a string" or nil end
local function is_measure(value) return not IS_MEASURE[value] and "busy, memory, mailbox or received" or nil end
local function unless_empty(text) return text ~= "" and text or nil end

---@param node phub.console.node
---@param hub string
---@param places phub.hub_map.place[]
---@return { id: string, text: string }[]
local function explain_waits(node, hub, places)
  local questions, waits = {}, {}
  for _, place in ipairs(places) do
    local is_problem = place.waiting and not IS_ROUTINE[place.waiting]
    for i = 1, is_problem and math.min(#place.ids, EXPLAINED) or 0 do
      local id = place.ids[i]
      questions[id] = function() return node:ask { "why", id, hub } end
    end
  end
  for id, answers in pairs((concurrently(questions))) do
    if answers[1] and answers[1].waiting then table.insert(waits, { id = id, text = why.text(answers[1]) }) end
  end
  table.sort(waits, function(a, b) return a.id < b.id end)
  return waits
end

local HUB_FIELDS = { hub = is_text, text = is_text, tag = is_text }

requests.hub = { fields = HUB_FIELDS, defaults = { tag = "" }, run = function(_, given, cluster)
  local node, problem = cluster:node_with(given.hub)
  if not node then return nil, problem end
  local tag = unless_empty(given.tag)
  local map, err = node:ask({ "hub_map", "read", given.hub, given.text, tag }, ANSWER_MS)
  if not map then return nil, err end
  if map.tag ~= tag then return nil, core.error("not_supported", "Upgrade the console's node to filter by tag.") end
  map.waits = explain_waits(node, given.hub, map.places)
  map.counts = map.shares and cluster:tally(given.hub, map.shares) or { moves = map.moves, restarts = map.restarts }
  map.gaps = inspection.gaps(map.failed)
  map.silent = sorted_keys(map.failed)
  map.members = cluster:members_of(given.hub)
  map.failed = nil
  return map
end }

requests.processes = { fields = { by = is_measure, text = is_text, node = is_text }, run = function(node, given)
  local filter = { has_all = true, text = unless_empty(given.text), node = unless_empty(given.node) }
  local ranking = { by = given.by, most = ROWS, keeps_zeros = true }
  local answer, err = node:ask({ "processes", "list", filter, ranking }, ANSWER_MS)
  if not answer then return nil, err end
  return { rows = answer.rows, count = answer.count, gaps = inspection.gaps(answer.failed) }
end }

---@param value phub.outline
---@return string
local function text_of(value) return (render.text(value, ""):gsub("[^\n]+", out.plain)) end

---@param coroutine phub.processes.coroutine|{ doing: string? }
local function describe_coroutine(coroutine) coroutine.doing = inspection.activity_text(coroutine.activity) end

---@param report table  a phub.processes.report or a phub.inspection.resting
local function describe(report)
  local function items(name) return report[name] and report[name].items or {} end
  if report.state ~= nil then report.state = text_of(report.state) end
  if report.part then report.part.value = text_of(report.part.value) end
  if report.activity then describe_coroutine(report) end
  for _, coroutine in ipairs(items "coroutines") do describe_coroutine(coroutine) end
  for _, message in ipairs(items "messages") do message.value = text_of(message.value) end
  for _, timer in ipairs(items "timers") do
    timer.due = inspection.due_text(timer)
    if timer.value ~= nil then timer.value = text_of(timer.value) end
  end
end

-- A temporary child that has crashed is gone, so the target is looked for in every hub.
---@param found phub.inspection
---@param hub? string
---@param cluster phub.console.cluster
---@return { hub: string, id: string, faults: phub.inspect.faults, log?: table[] }[]
local function list_failures(found, target, hub, cluster)
  local id, list = found.reports[1] and found.reports[1].id or target, {}
  hub = hub or id ~= target and found.reports[1].hub or nil
  for _, name in ipairs(hub and { hub } or cluster:hub_ids()) do
    local node = cluster:node_with(name)
    local faults = node and node:ask { "faults", "all", name, id }
    if node and faults then
      local log = not faults.error and node:ask { "traces", id, name } or nil -- for an error that the hub has not kept
      table.insert(list, { hub = name, id = id, faults = faults, log = log })
    end
  end
  return list
end

-- Only a node that runs its hub finds a child that sleeps in a database.
---@param cluster phub.console.cluster
---@return phub.inspection?, phub.error?
local function find(cluster, target, query)
  local found, err
  for _, node in ipairs(cluster:nodes_with_all_hubs()) do
    found, err = inspection.read(node, target, query, true)
    if not found or found.reports[1] or found.resting[1] then break end
  end
  return found, err
end

local INSPECT_FIELDS = { target = is_text, hub = is_text, path = is_text, skip = schema.integer(0, 1 << 40) }

requests.inspect = { fields = INSPECT_FIELDS, run = function(_, given, cluster)
  local query = { hub = unless_empty(given.hub), skip = given.skip > 0 and given.skip or nil }
  local problem = inspection.set_path(query, unless_empty(given.path))
  if problem then return nil, core.error("invalid_argument", problem) end
  local found, err = find(cluster, given.target, query)
  if not found then return nil, err end
  for _, report in ipairs(found.reports) do describe(report) end
  for _, child in ipairs(found.resting) do describe(child) end
  if not query.root then found.failures = list_failures(found, given.target, query.hub, cluster) end
  return found
end }

return requests
