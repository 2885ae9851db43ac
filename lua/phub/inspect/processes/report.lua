-- All that `phub inspect` shows of one process of this node. The process neither runs nor changes for it.
local activity = require "phub.inspect.processes.activity"
local async = require "phub.internal.async"
local core = require "phub.core"
local extension = require "phub.inspect.extension"
local mailboxes = require "phub.inspect.processes.mailboxes"
local outline = require "phub.inspect.values.outline"
local stacks = require "phub.inspect.processes.stacks"

local report = {}

local MAX_FRAMES = 60
local MAX_FUNCTIONS = 20
local MAX_MESSAGES = 10
local MAX_SUPERVISED, MAX_TREE_DEPTH = 200, 15
local MAX_MESSAGE_INDEX = 10000
local BRIEF = { is_brief = true }

---@class phub.processes.query : phub.outline.options
---@field hub? string
---@field node? string
---@field root? "state"|"messages"|"children"  the report has only this part
---@field steps? phub.paths.step[]  from the root

---@class phub.processes.coroutine
---@field activity phub.processes.activity
---@field stack phub.processes.frame[]
---@field is_deeper? boolean  than its stack shows

---@class phub.processes.list  some items
---@field count integer  of all
---@field skip? integer  items before these
---@field items any[]

---@class phub.processes.report : phub.processes.coroutine
---@field pid string
---@field node string
---@field kind string
---@field names string[]
---@field hub? string
---@field id? string
---@field module? string
---@field sender? string  of the message that its callback handles
---@field info phub.process_info
---@field state? phub.outline
---@field part? { path: string, value: phub.outline }
---@field messages? phub.processes.list
---@field children? phub.processes.list
---@field coroutines? phub.processes.list
---@field timers? phub.processes.list
---@field links? phub.processes.list
---@field monitors? phub.processes.list
---@field monitored_by? phub.processes.list
---@field functions? phub.processes.list  that it has started with future.async
---@field started_by? string  of the process of such a function
---@field subscriptions? phub.processes.list
---@field cuts phub.outline.cut[]

---@param list table  with the field `count`
---@param convert fun(item: any): any  nil leaves the item out
---@return phub.processes.list
local function list_of(list, convert)
  local items = {}
  for _, item in ipairs(list) do items[#items + 1] = convert(item) end
  return { items = items, count = list.count - (#list - #items) }
end

---@param task? phub.processes.task
---@param names phub.processes.names
---@return phub.processes.frame[], boolean
local function read_stack(task, names)
  return stacks.read(task or {}, names, function(_, count) return count == MAX_FRAMES end)
end

---@param message phub.processes.message
---@return phub.outline
local function outline_message(message, path, cuts)
  if not message.bytes then return outline.of(mailboxes.content(message), path, BRIEF, cuts) end
  table.insert(cuts, { path = path, skip = 0 })
  return { text = ("<... %d bytes>"):format(message.bytes) }
end

---@return phub.processes.list
local function read_messages(pid, skip, cuts)
  local messages, count = mailboxes.read(pid, skip)
  local items = {}
  for i = skip + 1, math.min(#messages, skip + MAX_MESSAGES) do
    local message = messages[i]
    table.insert(items, { kind = message.kind, sender = mailboxes.sender(message),
      value = outline_message(message, ("messages[%d]"):format(i), cuts) })
  end
  local next_skip = skip + #items
  if next_skip < math.min(count, MAX_MESSAGE_INDEX) then table.insert(cuts, { path = "messages", skip = next_skip }) end
  return { items = items, count = count, skip = skip }
end

-- The tree is read depth first, but each supervisor's own children come before those of its children.
---@param budget { left: integer }
---@return phub.processes.list?
local function read_tree(pid, skip, depth, budget)
  local children = core.supervised(pid, skip, depth > 0 and budget.left or 0)
  if not children then return nil end
  budget.left = budget.left - #children
  local items = table.move(children, 1, #children, 1, {})
  for _, child in ipairs(items) do
    local view = child.pid and core.process_view(child.pid)
    child.kind = view and view.kind
    child.children = child.pid and read_tree(child.pid, 0, depth - 1, budget)
    child.pid = child.pid and core.text(child.pid)
  end
  return { items = items, count = children.count, skip = skip }
end

---@return phub.processes.list?
local function read_children(pid, skip, cuts)
  local tree = read_tree(pid, skip, MAX_TREE_DEPTH, { left = MAX_SUPERVISED })
  if tree and skip + #tree.items < tree.count then
    table.insert(cuts, { path = "children", skip = skip + #tree.items })
  end
  return tree
end

-- The stacks, and all else that has to be read in the same turn as the view.
---@return phub.processes.report?, phub.processes.view?, table? ties
local function read_head(pid, names)
  local view, ties = core.process_view(pid), core.process_ties(pid)
  if not view then return nil end
  local frames, is_deeper = read_stack(view.task, names)
  local coroutines = list_of(ties.coroutines, function(task)
    local own_frames, has_more = read_stack(task, names)
    return { activity = activity.of_task(task, own_frames), stack = stacks.trim(own_frames), is_deeper = has_more }
  end)
  local result = {
    pid = core.text(pid), node = core.node_self(), kind = view.kind, names = view.names, hub = view.hub, id = view.id,
    module = names[view.module], info = core.info(pid), activity = activity.of(pid, view, frames),
    sender = activity.sender(pid, view), stack = stacks.trim(frames), is_deeper = is_deeper,
    coroutines = coroutines, cuts = {},
  }
  return result, view, ties
end

--- The name of an actor's timer contains its arguments.
---@param name string
---@return string
local function shorten(name)
  local shown = outline.of(name, "timer", BRIEF, {})
  return type(shown) == "table" and ("%s... (%d bytes)"):format(shown.part, shown.size) or name
end

---@param result phub.processes.report
local function add_ties(result, ties)
  for _, name in ipairs { "links", "monitors", "monitored_by" } do
    result[name] = list_of(ties[name], mailboxes.process_text)
  end
  result.subscriptions = list_of(ties.subscriptions, function(name) return name end)
  table.sort(ties.timers, function(a, b) return (a.ms or math.huge) < (b.ms or math.huge) end)
  result.timers = list_of(ties.timers, function(timer)
    if mailboxes.is_own(timer) then return nil end
    local item = { ms = timer.ms, every_ms = timer.every_ms }
    if timer.kind == "timer" then
      item.name = shorten(timer.value[2])
    else
      item.value = outline_message(timer, "timer", {})
    end
    return item
  end)
end

---@param result phub.processes.report
---@param pid phub.pid
local function add_functions(result, pid)
  local own = async.job_of(pid)
  result.started_by = own and ("%s, with %s"):format(mailboxes.process_text(own.owner.pid), async.describe(own))
  local jobs, items = async.jobs_of(pid), {}
  for i = 1, math.min(#jobs, MAX_FUNCTIONS) do
    items[i] = ("%s (%s)"):format(core.text(jobs[i].worker), async.describe(jobs[i]))
  end
  result.functions = jobs[1] and { items = items, count = #jobs }
end

-- The state as the program knows it: an actor has `self`.
---@param view phub.processes.view
---@return any
local function state_of(view)
  if view.state == nil then return nil end
  return extension.visible_state(view.module, view.state)
end

---@param query phub.processes.query
---@return { path: string, value: phub.outline }?, phub.error?
local function read_message_part(pid, query, cuts)
  local index = query.steps[1].key
  local is_index = math.type(index) == "integer" and index >= 1 and index <= MAX_MESSAGE_INDEX
  if not is_index then
    return nil, core.error("invalid_argument", ("messages[1] to messages[%d] expected"):format(MAX_MESSAGE_INDEX))
  end
  local message = mailboxes.read(pid, index)[index]
  if message and message.bytes then message = mailboxes.read(pid, index, message.bytes + (1 << 20))[index] end
  if not message then return nil, core.error("not_found", ("there are fewer than %d unread messages"):format(index)) end
  local path = ("messages[%d]"):format(index)
  if message.bytes then return { path = path, value = outline_message(message, path, {}) } end
  return outline.of_part(mailboxes.content(message), path, { table.unpack(query.steps, 2) }, query, cuts)
end

---@param result phub.processes.report
---@param view phub.processes.view
---@param query phub.processes.query
---@return phub.error?
local function add_part(result, pid, view, query)
  local err
  if query.root == "children" then
    result.children = read_children(pid, query.skip or 0, result.cuts)
    if not result.children then return core.error("not_found", result.pid .. " is no supervisor") end
  elseif query.root == "messages" and not query.steps[1] then
    if (query.skip or 0) > MAX_MESSAGE_INDEX then
      return core.error("invalid_option", ("skip: at most %d messages can be skipped"):format(MAX_MESSAGE_INDEX))
    end
    result.messages = read_messages(pid, query.skip or 0, result.cuts)
  elseif query.root == "messages" then
    result.part, err = read_message_part(pid, query, result.cuts)
  elseif view.kind ~= "gen_server" then
    return core.error("not_found", result.pid .. " is no gen_server, so it has no state")
  else
    result.part, err = outline.of_part(state_of(view), "state", query.steps, query, result.cuts)
  end
  return err
end

---@param pid phub.pid
---@param query phub.processes.query
---@return phub.processes.report?  nil without an error: the process has ended
---@return phub.error?  of the query's path
function report.of(pid, query)
  local result, view, ties = core.undisturbed(read_head, pid, stacks.names())
  if not result then return nil end
  if query.root then
    local err = add_part(result, pid, view, query)
    return not err and result or nil, err
  end
  local state = state_of(view)
  if state ~= nil then result.state = outline.of(state, "state", { depth = query.depth }, result.cuts) end
  result.messages = read_messages(pid, 0, result.cuts)
  result.children = read_children(pid, 0, result.cuts)
  add_ties(result, ties)
  add_functions(result, pid)
  return result
end

return report
