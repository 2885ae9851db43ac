-- The processes of this node as rows, for `phub ps` and the console. Other processes take turns meanwhile.
local activity = require "phub.inspect.processes.activity"
local core = require "phub.core"
local mailboxes = require "phub.inspect.processes.mailboxes"
local sizes = require "phub.inspect.processes.sizes"
local stacks = require "phub.inspect.processes.stacks"

local list = {}

local SLICE_MS = 1 -- after which others have their turn
local SAMPLE_MS = 300 -- for which CPU time is measured
local PART_ROWS = 500
local MAX_FRAMES = 30 -- in which the program's innermost one is looked for

---@class phub.processes.row
---@field pid string
---@field node string
---@field kind string
---@field name? string  registered, or the id of a hub
---@field hub? string  with `id`, if it is a child
---@field id? string
---@field module? string
---@field activity string  see phub.processes.activity
---@field at? string
---@field mailbox integer
---@field received integer
---@field busy? number  the share of a core that it uses now; only if the rows are ranked by that
---@field memory? integer  only in a ranking
---@field has_more_memory? true  that figure is a lower bound

---@alias phub.processes.measure "busy"|"memory"|"mailbox"|"received"

---@param pids phub.pid[]
---@param visit fun(pid: phub.pid)
local function each(pids, visit)
  local since = core.now()
  for _, pid in ipairs(pids) do
    visit(pid)
    if core.now() - since > SLICE_MS then
      core.yield()
      since = core.now()
    end
  end
end

local function is_last_frame(frame, count) return frame.is_program or count == MAX_FRAMES end

---@param names phub.processes.names
---@return phub.processes.row?
local function read_row(pid, names)
  local view = core.process_view(pid)
  if not view then return nil end
  local doing = activity.of(pid, view, view.task and stacks.read(view.task, names, is_last_frame) or {})
  return {
    pid = core.text(pid), node = core.node_self(), kind = view.kind, name = view.names[1] or view.own_hub,
    hub = view.hub, id = view.id, module = names[view.module], activity = doing.state, at = doing.at,
    mailbox = mailboxes.count(pid), received = view.received,
  }
end

--- Sends the rows in parts.
---@param pids phub.pid[]
---@param say fun(rows: phub.processes.row[])
function list.send(pids, say)
  local names, rows = stacks.names(), {}
  each(pids, function(pid)
    rows[#rows + 1] = core.undisturbed(read_row, pid, names)
    if #rows < PART_ROWS then return end
    say(rows)
    rows = {}
  end)
  if rows[1] then say(rows) end
end

-- Each returns the function that measures a process.
local MEASURES = {}

function MEASURES.mailbox() return mailboxes.count end

function MEASURES.received()
  return function(pid) return (core.process_view(pid) or {}).received end
end

function MEASURES.memory()
  local modules = core.modules()
  return function(pid) return (sizes.of(pid, modules)) end
end

-- The first readings are kept in a list, because a table with so many keys would stop the node while it grows.
---@param pids phub.pid[]
function MEASURES.busy(pids)
  local before, began = {}, core.now()
  each(pids, function(pid) before[#before + 1] = core.busy(pid) or 0 end)
  core.sleep(math.max(0, began + SAMPLE_MS - core.now()))
  local length, index = core.now() - began, 0
  return function(pid)
    index = index + 1
    return math.min(1, ((core.busy(pid) or 0) - before[index]) / length)
  end
end

local function precedes(row, other, by)
  if row[by] ~= other[by] then return row[by] > other[by] end
  return row.pid < other.pid
end

--- Puts a row into a list of at most `most`, which is ordered by the field `by`, the highest first, and then by `pid`.
---@param ranked table[]
---@param row table
---@param by string
---@param most integer
function list.insert_ranked(ranked, row, by, most)
  local at = #ranked + 1
  while at > 1 and precedes(row, ranked[at - 1], by) do at = at - 1 end
  table.insert(ranked, at, row)
  ranked[most + 1] = nil
end

--- The processes with the highest values.
---@param pids phub.pid[]
---@param by phub.processes.measure
---@param most integer
---@param keeps_zeros? boolean
---@return phub.processes.row[]
function list.rank(pids, by, most, keeps_zeros)
  local measure, ranked = MEASURES[by](pids), {}
  each(pids, function(pid)
    local value = measure(pid) or -1
    local counts = value > 0 or keeps_zeros and value == 0
    if counts and (not ranked[most] or value >= ranked[most].value) then
      list.insert_ranked(ranked, { pid = core.text(pid), process = pid, value = value }, "value", most)
    end
  end)
  local names, modules, rows = stacks.names(), core.modules(), {}
  for _, entry in ipairs(ranked) do
    local row = core.undisturbed(read_row, entry.process, names)
    if row then
      local bytes, is_lower_bound = sizes.of(entry.process, modules)
      row.memory = bytes
      row.has_more_memory = is_lower_bound or nil
      row[by] = entry.value
      table.insert(rows, row)
    end
  end
  return rows
end

--- Those whose pid, child id, hub, registered name or module contains the text.
---@param pids phub.pid[]
---@param text string
---@return phub.pid[]
function list.matching(pids, text)
  local names, found = stacks.names(), {}
  each(pids, function(pid)
    local view = core.process_view(pid)
    local label = view and table.concat({ core.text(pid), view.id or "", names[view.module] or "", view.kind,
      view.own_hub or view.hub or "", table.unpack(view.names) }, "\n")
    if label and label:find(text, 1, true) then found[#found + 1] = pid end
  end)
  return found
end

return list
