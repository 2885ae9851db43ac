-- Which children keep a node busy, and which are large.
local core = require "phub.core"
local extension = require "phub.inspect.extension"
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

---@alias phub.measure.subject phub.pid|{ hub: string, id: string }  the second if a child has no process here

---@class phub.measure.meter  of the time that children use outside their own processes; to be closed
---@field begin_sample fun(self): fun(before: table<phub.pid, number>): table<phub.measure.subject, number>
---@field owner_of fun(self, pid: phub.pid): phub.measure.subject?  for which that process works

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
    local holder = core.child_holder(hub, child.id, 1)
    local is_replica = holder and holder ~= core.node_self() or core.get_pid(hub, child.id)
    if not is_replica then keep_sleeper(total, child.id) end
  end)
  for _, sleeper in ipairs(sleepers) do add(sleeper[2], sleeper[1]) end
  each(ids, function(id) keep(totals[id], pids[id] or { hub = hub.hub_id, id = id }) end)
end

function ways.memory(filter, keep)
  for _, hub in ipairs(inspect.hubs(filter.hub) or {}) do weigh_hub(hub, filter.tag, keep) end
end

-- Both rounds take about as long, so each child is watched from the beginning of one to that of the other.
---@param meter? phub.measure.meter
---@return table<phub.measure.subject, number>  ms
---@return number  the sample's length
local function sample(filter, meter)
  local before, used, began = {}, {}, core.now()
  local read_shares = meter and meter:begin_sample()
  each(inspect.pids(filter) or {}, function(pid) before[pid] = core.busy(pid) end)
  core.sleep(math.max(0, began + SAMPLE_MS - core.now()))
  local length = core.now() - began
  if read_shares then used = read_shares(before) end
  each(inspect.pids(filter) or {}, function(pid)
    local ms = (core.busy(pid) or 0) - (before[pid] or 0)
    if ms <= 0 then return end
    local subject = meter and meter:owner_of(pid) or pid
    used[subject] = (used[subject] or 0) + ms
  end)
  return used, length
end

local function node_busy_ms() return core.counters().busy_seconds_total * 1000 end

-- A reader or a view that began before the measurement is not seen, and may outlast a sample.
function ways.busy(filter, keep)
  local meter <close> = extension.open_meter(filter)
  local deadline = core.now() + RETRY_MS
  local used, length
  repeat
    local before = node_busy_ms()
    used, length = sample(filter, meter)
    local unexplained = node_busy_ms() - before
    for _, ms in pairs(used) do unexplained = unexplained - ms end
  until not meter or unexplained < length / 4 or core.now() + length > deadline
  for subject, ms in pairs(used) do
    if ms > 0 then keep(math.min(1, ms / length), subject) end
  end
end

---@param subject phub.measure.subject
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
