-- The tasks of actors, for operators. A task stays in memory until it ends, while its owner may sleep. So the nodes are
-- asked for the tasks that they run, and no owner is woken.
local actor_names = require "phub.internal.actor_names"
local ask = require "phub.peer.ask"
local core = require "phub.core"
local in_use = require "phub.app.in_use"

local tasks = {}

local ASK_MS, LISTED, NAMED = 300, 100, 10

---@class phub.inspect.task_counts  of tasks and items of maps
---@field running integer
---@field waiting integer  in a sleep or a map
---@field suspended integer

---@class phub.inspect.task_list
---@field count integer
---@field list phub.once.task[]  the first 100, suspended ones first

-- A node that has never run an actor does not load the modules.
local function of_this_node(owner)
  return in_use.once and in_use.once.tasks(owner) or {}
end

tasks.of_this_node = of_this_node

---@return phub.inspect.task_counts
function tasks.count_here()
  local counts = { running = 0, waiting = 0, suspended = 0 }
  for _, task in ipairs(of_this_node()) do counts[task.state] = counts[task.state] + 1 end
  return counts
end

--- The ids of this node's cancelled tasks that keep calling their owners, sorted.
---@param hub string
---@return string[]
function tasks.ignoring_cancel(hub)
  local ids = {}
  if hub ~= actor_names.HUB then return ids end
  for _, task in ipairs(of_this_node()) do
    if task.ignores_cancel then table.insert(ids, task.id) end
  end
  table.sort(ids)
  return ids
end

--- The counts of all nodes that answer; nil if there is no task.
---@return phub.inspect.task_counts?
function tasks.count()
  if not core.is_alive(actor_names.HUB) then return nil end
  local sums = { running = 0, waiting = 0, suspended = 0 }
  for _, counts in pairs((ask.all({ "count_tasks" }, ASK_MS))) do
    for state, sum in pairs(sums) do sums[state] = sum + counts[state] end
  end
  return sums.running + sums.waiting + sums.suspended > 0 and sums or nil
end

local function is_before(a, b)
  if (a.state == "suspended") ~= (b.state == "suspended") then return a.state == "suspended" end
  if a.index ~= b.index then return (a.index or 0) < (b.index or 0) end
  return a.id < b.id
end

local function first_of(list)
  table.sort(list, is_before)
  return table.move(list, 1, math.min(#list, LISTED), 1, {})
end

---@param owner string  a child id
---@return phub.inspect.task_list
function tasks.list_here(owner)
  local list = of_this_node(owner)
  return { count = #list, list = first_of(list) }
end

--- The tasks of a child on all nodes that answer; nil if it has none.
---@param hub string
---@param id string
---@return phub.inspect.task_list?
function tasks.list(hub, id)
  if hub ~= actor_names.HUB then return nil end
  local count, list = 0, {}
  for _, part in pairs((ask.all({ "list_tasks", id }, ASK_MS))) do
    count = count + part.count
    table.move(part.list, 1, #part.list, #list + 1, list)
  end
  return count > 0 and { count = count, list = first_of(list) } or nil
end

--- What `phub why` says about the tasks of an actor.
---@param found phub.inspect.task_list
---@return string
function tasks.text(found)
  local parts = {}
  for i = 1, math.min(#found.list, NAMED) do
    local task = found.list[i]
    parts[i] = ("%s%s (%s, %s%s on %s)"):format(task.name, task.index and " of item " .. task.index or "", task.id,
      task.is_cancelled and "cancelled, " or "", task.state, task.node)
  end
  if found.count > #parts then parts[#parts + 1] = ("and %d more"):format(found.count - #parts) end
  return ("has %s: %s"):format(found.count == 1 and "1 task" or found.count .. " tasks", table.concat(parts, ", "))
end

return tasks
