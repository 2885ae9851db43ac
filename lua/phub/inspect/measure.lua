-- Which children keep a node busy, and which are large.
local core = require "phub.core"
local inspect = require "phub.inspect.answers"

local measure = {}

local SAMPLE_MS = 300 -- for which children are watched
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

function ways.memory(pids, keep)
  local modules = core.modules()
  each(pids, function(pid)
    local memory = core.memory(pid, modules)
    if memory then keep(memory, pid) end
  end)
end

-- Both rounds take about as long, so each child is watched from the beginning of one to that of the other.
function ways.busy(pids, keep)
  local before, began = {}, core.now()
  each(pids, function(pid, i) before[i] = core.busy(pid) or 0 end)
  core.sleep(math.max(0, began + SAMPLE_MS - core.now()))
  local ms = core.now() - began
  each(pids, function(pid, i)
    local more = (core.busy(pid) or 0) - before[i]
    if more > 0 then keep(math.min(1, more / ms), pid) end
  end)
end

--- The first children of this node by what they take.
---@param by "busy"|"memory"
---@param filter phub.inspect.filter
---@return phub.measure.row[]?, phub.error?
function measure.here(by, filter)
  local rows, list, keep = {}, keeper()
  if filter.node and filter.node ~= core.node_self() then return rows end
  local pids, err = inspect.pids(filter)
  if not pids then return nil, err end
  ways[by](pids, keep)
  for _, kept in ipairs(list) do
    local info = core.info(kept[2])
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
