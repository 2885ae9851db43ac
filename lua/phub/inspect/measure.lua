-- Which children keep a node busy, and which are large.
local catalog = require "phub.find.catalog"
local core = require "phub.core"
local cpu_shares = require "phub.inspect.cpu_shares"
local inspect = require "phub.inspect.answers"
local mailboxes = require "phub.inspect.processes.mailboxes"
local memory = require "phub.inspect.memory"

local measure = {}

local SAMPLE_MS = 300 -- for which children are watched
local RETRY_MS = 2000 -- for which samples are repeated while they do not explain a busy node
local MOST = 20       -- rows in an answer
local SLICE_MS = 1    -- after which others have their turn

---@class phub.measure.row
---@field hub string
---@field id string
---@field node string
---@field busy? number  how much of a core it uses now, 1 at most
---@field memory? integer  about how many bytes it holds
---@field mailbox integer  messages that it has not read

-- Calls fn(pid, i) for each of them.
local function each(pids, fn)
  local now = core.now
  local since = now()
  for i = 1, #pids do
    fn(pids[i], i)
    if now() - since > SLICE_MS then
      core.yield()
      since = now()
    end
  end
end

-- Of many items the MOST with the highest values, the highest first: a list of { value, item }, and keep(value, item).
local function keeper()
  local list = {}
  return list, function(value, item)
    if list[MOST] and list[MOST][1] >= value then return end
    list[MOST] = nil
    local at = #list + 1
    while at > 1 and list[at - 1][1] < value do at = at - 1 end
    table.insert(list, at, { value, item })
  end
end

local ways = {}

-- Tasks and maps count for their owner. A sleeper's own bytes are added only if they are among the largest, which keeps
-- the sums as few as the processes.
local function weigh_hub(hub, tag, keep)
  local ids, totals, pids = {}, {}, {}
  local function add(id, bytes)
    if not totals[id] then table.insert(ids, id) end
    totals[id] = (totals[id] or 0) + bytes
  end
  local sleepers, keep_sleeper = keeper()
  memory.each_child(hub, tag, function(child, total)
    pids[child.id] = child.pid
    if child.pid then return add(child.owner or child.id, total) end
    local is_replica = core.get_pid(hub, child.id)
    if not is_replica then keep_sleeper(total, child.id) end
  end)
  for _, sleeper in ipairs(sleepers) do add(sleeper[2], sleeper[1]) end
  each(ids, function(id) keep(totals[id], pids[id] or { hub = hub.hub_id, id = id }) end)
end

function ways.memory(filter, keep)
  for _, hub in ipairs(inspect.hubs(filter.hub) or {}) do weigh_hub(hub, filter.tag, keep) end
end

-- The ms of actors outside their living processes, by id.
local function shares_since(totals, exited, before)
  local shares = cpu_shares.totals()
  for id, ms in pairs(totals) do shares[id] = shares[id] - ms end
  for pid, run in pairs(cpu_shares.exited()) do
    if not exited[pid] then shares[run.id] = (shares[run.id] or 0) + math.max(run.busy - (before[pid] or 0), 0) end
  end
  return shares
end

local function subject_of(id)
  local pid = core.get_pid(catalog.HUB, id)
  return pid and core.busy(pid) and pid or id
end

-- Both rounds take about as long, so each child is watched from the beginning of one to that of the other.
---@return table<phub.pid|string, number>  ms; an actor without a process here has its id
---@return number  the sample's length
local function sample(filter, has_actors)
  local before, used, began = {}, {}, core.now()
  local totals, exited = cpu_shares.totals(), cpu_shares.exited()
  each(inspect.pids(filter) or {}, function(pid) before[pid] = core.busy(pid) end)
  core.sleep(math.max(0, began + SAMPLE_MS - core.now()))
  local length = core.now() - began
  for id, ms in pairs(has_actors and shares_since(totals, exited, before) or {}) do used[subject_of(id)] = ms end
  each(inspect.pids(filter) or {}, function(pid)
    local ms = (core.busy(pid) or 0) - (before[pid] or 0)
    if ms <= 0 then return end
    local owner = cpu_shares.owner_of(pid)
    local subject = owner and subject_of(owner) or pid
    used[subject] = (used[subject] or 0) + ms
  end)
  return used, length
end

local function node_busy_ms() return core.counters().busy_seconds_total * 1000 end

-- A reader or a view that began before the measurement is not seen, and may outlast a sample.
function ways.busy(filter, keep)
  local _ <close> = cpu_shares.begin()
  local has_actors = not filter.tag and (filter.hub or catalog.HUB) == catalog.HUB and core.is_alive(catalog.HUB)
  local deadline = core.now() + RETRY_MS
  local used, length
  repeat
    local before = node_busy_ms()
    used, length = sample(filter, has_actors)
    local unexplained = node_busy_ms() - before
    for _, ms in pairs(used) do unexplained = unexplained - ms end
  until not has_actors or unexplained < length / 4 or core.now() + length > deadline
  for subject, ms in pairs(used) do
    local child = type(subject) == "string" and { hub = catalog.HUB, id = subject }
    if ms > 0 then keep(math.min(1, ms / length), child or subject) end
  end
end

---@param subject phub.pid|{ hub: string, id: string }
---@return { child: { hub: string, id: string }?, mailbox: integer }?
local function info_of(subject)
  if type(subject) == "table" then return { child = subject, mailbox = 0 } end
  local info = core.info(subject)
  return info and { child = info.child, mailbox = mailboxes.count(subject) }
end

--- The first children of this node by what they take.
---@param by "busy"|"memory"
---@param filter phub.inspect.filter
---@return phub.measure.row[]?, phub.error?
function measure.here(by, filter)
  local rows, list, keep = {}, keeper()
  if filter.node and filter.node ~= core.node_self() then return rows end
  local _, err = inspect.hubs(filter.hub)
  if err then return nil, err end
  ways[by](filter, keep)
  for _, kept in ipairs(list) do
    local info = info_of(kept[2])
    local child = info and info.child
    rows[#rows + 1] = child and
      { hub = child.hub, id = child.id, node = core.node_self(), mailbox = info.mailbox, [by] = kept[1] }
  end
  return rows
end

--- The same of all nodes.
---@param by "busy"|"memory"
---@param filter phub.inspect.filter
---@param timeout number  ms
---@return { rows: phub.measure.row[], silent: string[] }  silent: nodes that have not answered
function measure.all(by, filter, timeout)
  local list, keep = keeper()
  local answers, failed = require "phub.peer.ask".all({ "measure_here", by, filter }, timeout)
  for _, rows in pairs(answers) do
    for _, row in ipairs(rows) do keep(row[by], row) end
  end
  for i, kept in ipairs(list) do list[i] = kept[2] end
  local silent = {}
  for name, err in pairs(failed) do
    if err.code ~= "not_alive" then silent[#silent + 1] = name end -- else it does not run the hub
  end
  table.sort(silent)
  return { rows = list, silent = silent }
end

return measure
