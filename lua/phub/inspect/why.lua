-- Why a child does not run, or where it does.
--
-- The registry of this node says which nodes have the child. Each of these is asked, as it knows best: since when the
-- child runs, and why it has failed.
local ask = require "phub.peer.ask"
local core = require "phub.core"
local extension = require "phub.inspect.extension"
local mailboxes = require "phub.inspect.processes.mailboxes"
local rejections = require "phub.inspect.rejections"
local rows = require "phub.hub.rows"
local timestamp = require "phub.internal.timestamp"
local transfers = require "phub.inspect.transfers"
local waits = require "phub.inspect.processes.waits"

local why = {}

local ASK_MS = 300 -- for the word of other nodes
local FOUNDING = "the hub waits for %d members to found its cluster"
local NO_DATABASE = "the database does not answer"

---@class phub.why.call  a call that a child is blocked in
---@field ms integer  how long it has waited
---@field hub? string  with `child`, if the call went to a child id
---@field child? string
---@field process? string  otherwise a pid or a registered name
---@field node? string  where the callee runs; nil: the call could not be sent yet
---@field async? string  the wait is for the function of this future.async, which `process` runs
---@field inner? phub.why.call  that function's own wait

---@class phub.why.holder  a node that has the child
---@field node string
---@field state "running"|"starting"|"stopping"|"backoff"|"state"|"asleep"
---@field started? integer  since when it runs, as os.time
---@field wakes? integer  when a timer wakes the sleeping child, as os.time; nil: only a message does
---@field mailbox? integer  messages that are queued for it, if there are any
---@field call? phub.why.call
---@field once? phub.once.status  of a child with exactly_once, or with keys
---@field reason? string  of its last failure there, if it has not run since
---@field silent? true  the node has not answered: `state` is the last that it has told

---@class phub.why.answer
---@field hub string
---@field id string
---@field nodes phub.why.holder[]
---@field waiting? "backoff"|"blocked"|"labels"|"moving"|"node_down"|"partitioned"|"state"|"asleep"|"unknown"  nil: it runs
---@field wakes? integer  as that of a holder, for a child that sleeps in the database
---@field founding? { needed: integer, present: integer }  members, while there are too few to found the cluster
---@field database? string  why the child's rows cannot be written or read, usually the server's message
---@field tasks? phub.inspect.task_list  of an actor
---@field transfer? phub.inspect.transfer  a large copy for which its calls wait
---@field rejections? string[]  how it has failed on nodes, while others can run it
---@field caches? string[]  the nodes with filled caches
---@field awaits? string[]  nodes that are away, and whose storage may know more
---@field awaited_node? string  the node that the child has blocked, or during whose grace period it waits
---@field blockage? string  for which nodes the child waits, and what to do
---@field reason? string  of a failure, or why this node cannot tell whether there is such a child

-- Whose storage any node waits for, or nil.
local function awaited(hub)
  local names, seen = {}, {}
  for _, missed in pairs(ask.all({ "missed", hub }, ASK_MS)) do
    for _, name in ipairs(missed) do
      if not seen[name] then seen[name], names[#names + 1] = true, name end
    end
  end
  table.sort(names)
  return names[1] and names
end

-- What this node's registry says.
local function holders(hub, id)
  local list = {}
  for i = 1, math.maxinteger do
    local node, state, detail = core.child_holder(hub, id, i)
    if not node then return list end
    list[i] = { node = node, state = state }
    if node == core.node_self() and state == "running" then
      local info = core.info(detail) or {}
      list[i].started, list[i].call = info.started, waits.of(detail)
      local queued = mailboxes.count(detail)
      list[i].mailbox = queued > 0 and queued or nil
      list[i].once = extension.status_of(hub, id, detail)
    elseif node == core.node_self() and state == "stopping" then
      list[i].once = extension.status_of(hub, id)
    elseif node == core.node_self() and state == "asleep" then
      list[i].wakes = core.child_wakes(hub, id)
    elseif node == core.node_self() and detail ~= nil then
      list[i].reason = core.text(detail)
    end
  end
end

--- What this node says of itself.
---@param hub string
---@param id string
---@return phub.why.holder|false  false: it does not have the child
function why.here(hub, id)
  for _, holder in ipairs(holders(hub, id)) do
    if holder.node == core.node_self() then return holder end
  end
  return false
end

-- The same list by the word of each node. One that has lost the child meanwhile is left out.
local function confirmed(hub, id, told)
  local names, list = {}, {}
  for i, holder in ipairs(told) do names[i] = holder.node end
  local answers, failed = ask.some(names, { "why_here", hub, id }, ASK_MS)
  for _, holder in ipairs(told) do
    local err = failed[holder.node]
    if err then holder.silent = true end
    list[#list + 1] = err and holder or answers[holder.node] or nil
  end
  return list
end

local function known(hub, id)
  local spec, _, _, waiting = core.child_lookup(hub, id, { with_metadata = true })
  if not spec then return nil end
  local lacks, told = core.child_lacks(hub, id), holders(hub, id)
  local answer = { hub = hub, id = id, nodes = confirmed(hub, id, told), waiting = waiting }
  answer.blockage = core.child_blockage(hub, id)
  answer.awaited_node = core.child_awaited_node(hub, id)
  answer.reason = lacks and ("%s: %s.%s"):format(lacks, spec.start[1], spec.start[2])
  if waiting == "labels" then
    answer.nodes, answer.reason = {}, core.missing_labels(hub, id)
    return answer
  end
  if told[1] and waiting ~= "partitioned" then answer.waiting = "moving" end
  for _, holder in ipairs(answer.nodes) do
    if holder.state == "running" then
      return { hub = hub, id = id, nodes = answer.nodes, blockage = answer.blockage }
    end
    if holder.state == "backoff" or holder.state == "state" or holder.state == "asleep" then
      answer.waiting, answer.reason = holder.state, holder.reason or answer.reason
    end
  end
  answer.founding = (core.hub_stats(hub) or {}).founding
  if answer.waiting == "state" and not answer.reason then answer.awaits = awaited(hub) end
  if rows.exist(hub) and core.storage_error(hub) then
    answer.reason = answer.reason or NO_DATABASE
  end
  return answer
end

---@param hub string
---@param id string
---@return phub.why.answer?
local function in_database(hub, id)
  local row = rows.find(hub, id)
  return row and row.sleeps and { hub = hub, id = id, nodes = {}, waiting = "asleep", wakes = row.wakes } or nil
end

-- This node has not heard of the child. Returns nil if its arbiter has not either, else why that is not certain.
local function doubt(hub, id, ms)
  if rows.exist(hub) and core.storage_error(hub) then return "it cannot use its database" end
  local stats = core.hub_stats(hub) or {}
  if stats.refused then return "it does not belong to the cluster that it reaches" end
  if stats.founding then return FOUNDING:format(stats.founding.needed) end
  if core.is_partitioned(hub) then return "it has no quorum" end
  local _, err = core.child_await(hub, id, ms)
  local away = err and err.code == "timeout" and awaited(hub)
  if away then return "it waits for " .. table.concat(away, ", ") end
  if err and err.code == "timeout" then return "the nodes do not agree yet, or one does not answer" end
  if err and err.code ~= "no_child" then return tostring(err) end
  if not (core.nodes(hub, { include_local = true }) or {})[1] then return "it sees no node that runs children" end
end

-- A child's holder, its arbiter or the requester of a stop may be the node that has met a bad row.
---@param answers phub.why.answer[]
---@return phub.why.answer[]
local function with_row_problems(answers)
  for _, answer in ipairs(answers) do
    local problems = rows.exist(answer.hub) and ask.all({ "row_problem", answer.hub, answer.id }, ASK_MS) or {}
    for _, problem in pairs(problems) do answer.database = answer.database or problem or nil end
  end
  return answers
end

--- An answer for each of these hubs that has the child. If none has it, one for each that cannot tell.
---@param hubs string[]
---@param id string
---@return phub.why.answer[]
function why.of(hubs, id)
  local found = {}
  for _, hub in ipairs(hubs) do found[#found + 1] = known(hub, id) or in_database(hub, id) end
  for _, answer in ipairs(found) do
    answer.tasks = extension.list_tasks(answer.hub, id)
    answer.rejections = rejections.of_child(answer.hub, id, ASK_MS)
    answer.transfer, answer.caches = transfers.find(answer.hub, id, ASK_MS)
  end
  if found[1] then return with_row_problems(found) end
  for _, hub in ipairs(hubs) do
    local reason = doubt(hub, id, ASK_MS)
    found[#found + 1] = known(hub, id) or
      reason and { hub = hub, id = id, nodes = {}, waiting = "unknown", reason = reason,
        blockage = core.child_blockage(hub, id) }
  end
  return with_row_problems(found)
end

-- ---- in words ------------------------------------------------------------------------------------

local ON_A_NODE = {
  running = "runs on %s",
  starting = "is being started on %s",
  stopping = "is being stopped on %s, to move or to end",
  backoff = "waits on %s for its next start",
  state = "waits on %s because of its state",
  asleep = "is asleep on %s",
}

local AFTER_A_FAILURE = {
  starting = "has failed on %s, and is being started again",
  backoff = "fails on %s, and waits for its next start",
  state = "cannot take over its saved state on %s, and waits for its next start",
}

local NOWHERE = {
  moving = "is being placed, or is on its way to another node",
  backoff = "has no node that can start it",
  labels = "waits for a node with the labels that it requires",
  node_down = "may run on certain nodes only, and these are down, drained or without a quorum",
  partitioned = "waits for a quorum here, and may run beyond a cut",
  state = "waits for its state",
  unknown = "is not known to this node, which cannot tell whether it should run",
}

local FOR_A_NODE = {
  blocked = "has blocked %s, and is not started until that node is back or forgotten, or until `phub restart`",
  node_down = "waits for the lost node %s, until that is back or forgotten, or nodedown_grace_period is over",
}

local function with_reason(text, reason) return reason and ("%s: %s"):format(text, reason) or text end

---@param sleeper phub.why.holder|phub.why.answer
---@param omits_times? boolean
---@return string
local function sleep_text(sleeper, omits_times)
  if omits_times or not sleeper.wakes then return " until its next message" end
  return (" until %s or its next message"):format(timestamp.in_zone(sleeper.wakes * 1000))
end

local function holder_text(holder, omits_times)
  local text = (holder.reason and AFTER_A_FAILURE[holder.state] or ON_A_NODE[holder.state]):format(holder.node)
  if holder.started and not omits_times then return text .. " since " .. timestamp.in_zone(holder.started * 1000) end
  if holder.silent then return text .. ", as that node has last said: it does not answer now" end
  if holder.state == "asleep" then return text .. sleep_text(holder, omits_times) end
  return with_reason(text, holder.reason)
end

---@param call phub.why.call
---@return string
local function call_text(call)
  local duration = waits.duration_text(call.ms)
  if call.async then return ("has waited %s for %s"):format(duration, waits.text(call)) end
  local callee = call.child and ("child %s of hub %s"):format(call.child, call.hub) or call.process or "a process"
  local place = call.node and " on " .. call.node or ", which could not be sent yet"
  return ("has waited %s in a call to %s%s"):format(duration, callee, place)
end

-- Why an instance that runs may be slow.
---@param holder phub.why.holder
---@return string
local function load_text(holder)
  local queued = holder.mailbox or 0
  if not holder.call and queued == 0 then return "" end
  return ("%s; %s queued"):format(holder.call and "; " .. call_text(holder.call) or "",
    queued == 1 and "1 message is" or queued .. " messages are")
end

---@param answer phub.why.answer
---@param omits_times? boolean
---@return string
local function child_text(answer, omits_times)
  local blocked = answer.database and "waits for the database: " .. answer.database
  if blocked and not answer.nodes[1] then return blocked end
  if answer.waiting == "asleep" and not answer.nodes[1] then
    return "is asleep in the database" .. sleep_text(answer, omits_times)
  end
  local parts = {}
  for _, holder in ipairs(answer.nodes) do
    parts[#parts + 1] = holder_text(holder, omits_times) .. load_text(holder)
    if holder.once then extension.explain_instance(holder.once, parts) end
  end
  if answer.reason == NO_DATABASE and not parts[1] then return "waits, as " .. NO_DATABASE end
  if answer.reason == NO_DATABASE then parts[#parts + 1] = NO_DATABASE end
  if answer.awaited_node and FOR_A_NODE[answer.waiting] then
    parts[#parts + 1] = FOR_A_NODE[answer.waiting]:format(answer.awaited_node)
  end
  if not parts[1] or answer.waiting == "partitioned" and answer.reason ~= NO_DATABASE then
    parts[#parts + 1] = with_reason(NOWHERE[answer.waiting] or "waits: " .. answer.waiting, answer.reason)
  end
  parts[#parts + 1] = blocked
  for _, text in ipairs(answer.rejections or {}) do parts[#parts + 1] = text end
  parts[#parts + 1] = answer.transfer and transfers.text(answer.transfer)
  parts[#parts + 1] = answer.caches and "has a filled cache on " .. table.concat(answer.caches, " and ")
  if answer.blockage then
    parts[#parts + 1] = answer.blockage
  elseif answer.founding then
    parts[#parts + 1] = FOUNDING:format(answer.founding.needed)
  elseif answer.awaits then
    parts[#parts + 1] = "start or forget " .. table.concat(answer.awaits, ", ")
  end
  return table.concat(parts, "; ")
end

--- What follows the child's id in a sentence.
---@param answer phub.why.answer
---@param omits_times? boolean  of the start and of a sleeper's timer, which a browser shows in its own zone
---@return string
function why.text(answer, omits_times)
  local parts = { child_text(answer, omits_times) }
  if answer.tasks then extension.explain_tasks(answer.tasks, parts) end
  return table.concat(parts, "; ")
end

--- True if the child waits for anything but its next message, even though it may run or sleep.
---@param answer phub.why.answer
---@return boolean
function why.is_hindered(answer)
  local is_waiting = answer.waiting ~= nil and answer.waiting ~= "asleep"
  local is_silent = answer.nodes[1] and answer.nodes[1].silent
  return (is_waiting or is_silent or answer.blockage or answer.database or answer.transfer or answer.reason) ~= nil
end

return why
