-- The node's side of `phub state`: reads and replaces saved states.
--
-- The node that the command asks finds the holder of each child, which does the work (core/hub/requests/state.c). While
-- a child starts or moves, its holder answers `busy` and has changed nothing, so the request is repeated.
-- With PostgreSQL, states are read from their rows.
local ask = require "phub.peer.ask"
local core = require "phub.core"
local existence = require "phub.hub.existence"
local rows = require "phub.hub.rows"

local states = {}

local POLL_MS = 10
local ANSWER_MS = 1000        -- for a holder's answer, after its own timeout
local LATE_MS = 500           -- of that time, for a read to report its timeout
local PAGE_MS = 4000          -- for a page of ids
local WINDOW = 32             -- reads that a holder has under way for one request
local PIECE_BYTES, PIECES = 16384, 32 -- of a state with its rows: in one string, and in one message
local ANSWER_BYTES = 1 << 20  -- a holder begins no further window after this much

--- The records that come with a state; by default "timers". A bare state has only an actor's incarnation and the summary
--- of its rows.
---@alias phub.states.extent "bare"|"timers"

---@class phub.states.entry
---@field id string
---@field packed? string  for core.state_unpack
---@field err? phub.error  instead. `not_found`: the child has no saved state

---@class phub.states.change
---@field packed string  from core.state_pack
---@field version? integer  default: that of the saved state
---@field revision? string  the change is refused unless the saved state has this revision
---@field timers? any  of the command's input, which it compares and does not send
---@field rows? string  packed changes of the records of an actor's rows

---@param deadline number
---@return number
local function left(deadline) return math.max(deadline - core.now(), 0) end

---@param err phub.error?
---@return boolean  the node has done nothing, and is not the child's holder now
local function is_busy(err) return err ~= nil and (err.code == "busy" or err.code == "no_child") end

--- The nodes to ask. If no node holds the child, its arbiter may take it.
---@param hub_id string
---@param id string
---@param deadline number
---@return string[]?, phub.error?
local function nodes_for(hub_id, id, deadline)
  local problem = existence.await_quorum(hub_id, deadline)
  if problem then return nil, problem end
  local holder = core.child_holder(hub_id, id, 1)
  if holder then return { holder } end
  problem = existence.await(hub_id, id, deadline)
  if problem then return nil, problem end
  return core.nodes(hub_id, { include_local = true })
end

---@param hub_id string
---@param id string
---@return phub.error
local function timed_out(hub_id, id)
  local waiting = select(4, core.child_lookup(hub_id, id, { with_metadata = true }))
  local hint = waiting and (", and the child waits (%s): see phub why"):format(waiting) or ""
  return core.error("timeout", "no node could reach the state in time" .. hint)
end

---@param node string
---@param question table
---@param deadline number
---@param say? fun(part: any[])
---@return any, phub.error?
local function ask_holder(node, question, deadline, say)
  if node == core.node_self() then return ask.answer(question, say) end
  return ask.node(node, question, left(deadline) + ANSWER_MS, say)
end

-- ---- reads ---------------------------------------------------------------------------------------

--- The ids of some of the hub's children. Each child that lives from the first page to the last is on exactly one.
---@param hub_id string
---@param part integer|string  0, or `next` of the previous page
---@return { ids: string[], next: (integer|string)? }?, phub.error?
function states.ids(hub_id, part)
  if rows.exist(hub_id) then return rows.ids(hub_id, part == 0 and "" or part --[[@as string]], PAGE_MS) end
  local nodes, err = core.nodes(hub_id)
  if not nodes then return nil, err end
  local deadline = core.now() + PAGE_MS
  err = existence.await_quorum(hub_id, deadline)
  if err then return nil, err end
  local missed = table.concat(existence.missed(hub_id), ", ")
  if missed ~= "" then return nil, core.error("timeout", "children wait for " .. missed .. ": see phub status") end
  err = existence.await_all(hub_id, deadline)
  if err then return nil, err end
  local lists, seen, page = {}, {}, { ids = {} }
  page.next = core.children_page(hub_id, part, lists)
  for _, ids in pairs(lists) do
    for _, id in ipairs(ids) do
      if not seen[id] then seen[id], page.ids[#page.ids + 1] = true, id end
    end
  end
  return page
end

--- Reads these children's states concurrently, so that they share round trips and disk reads. A read that is late, or
--- whose process has died, has no entry.
---@param hub_id string
---@param ids string[]
---@param ms number
---@param extent? phub.states.extent
---@return phub.states.entry[]
local function read_window(hub_id, ids, ms, extent)
  local deadline, reads, entries = core.now() + ms + LATE_MS, {}, {}
  for i, id in ipairs(ids) do
    reads[i] = core.future_new()
    core.spawn(function()
      local ok, packed, err = pcall(core.state_read, hub_id, id, ms, extent)
      if not ok then packed, err = nil, core.error("exit", tostring(packed)) end
      reads[i]:resolve(not is_busy(err) and { id = id, packed = packed, err = err })
    end)
  end
  for _, read in ipairs(reads) do entries[#entries + 1] = read:await(left(deadline)) or nil end
  return entries
end

--- Passes entries to `say`. A state with so many timers that no message can hold it becomes an error of that child
--- alone.
---@param entries phub.states.entry[]
---@param say fun(entries: phub.states.entry[])  raises an error if an entry is too large
local function deliver(entries, say)
  if pcall(say, entries) then return end
  for _, entry in ipairs(entries) do
    if not pcall(say, { entry }) then
      say { { id = entry.id, err = core.error("too_large", "the state and its timers exceed max_message") } }
    end
  end
end

--- Passes entries for some of the children that this node holds to `say`.
---@param hub_id string
---@param ids string[]
---@param ms number
---@param say fun(entries: phub.states.entry[])
---@param extent? phub.states.extent
---@return true
function states.read_here(hub_id, ids, ms, say, extent)
  local bytes, deadline = 0, core.now() + ms
  for first = 1, #ids, WINDOW do
    local window = table.move(ids, first, math.min(first + WINDOW - 1, #ids), 1, {})
    local entries = read_window(hub_id, window, ms, extent)
    for _, entry in ipairs(entries) do bytes = bytes + #(entry.packed or "") end
    if entries[1] then deliver(entries, say) end
    if bytes >= ANSWER_BYTES or core.now() >= deadline then break end
  end
  return true
end

---@param hub_id string
---@param ids string[]
---@param deadline number
---@return table<string, string[]> ids  by the node to ask
---@return phub.states.entry[] failed
local function by_node(hub_id, ids, deadline)
  local groups, failed = {}, {}
  for _, id in ipairs(ids) do
    local nodes, err = nodes_for(hub_id, id, deadline)
    if not nodes then failed[#failed + 1] = { id = id, err = err } end
    for _, node in ipairs(nodes or {}) do
      groups[node] = groups[node] or {}
      table.insert(groups[node], id)
    end
  end
  return groups, failed
end

--- Passes entries for at least one of the children to `say`. The caller asks again for the others, so the memory that a
--- request takes is bounded, and a slow reader slows the nodes down.
---@param hub_id string
---@param ids string[]
---@param ms number
---@param say fun(entries: phub.states.entry[])
---@param extent? phub.states.extent
---@return true?, phub.error?
function states.read(hub_id, ids, ms, say, extent)
  if rows.exist(hub_id) then
    deliver(rows.states(hub_id, table.move(ids, 1, math.min(WINDOW, #ids), 1, {}), ms, extent), say)
    return true
  end
  local deadline, has_answered = core.now() + ms, false
  local function pass_on(entries)
    has_answered = true
    say(entries)
  end
  repeat
    local groups, failed = by_node(hub_id, ids, deadline)
    if failed[1] then pass_on(failed) end
    for node, its_ids in pairs(groups) do
      local _, err = ask_holder(node, { "states_here", hub_id, its_ids, left(deadline), extent }, deadline, pass_on)
      if err and err.code ~= "noconnection" and err.code ~= "node_receive_timeout" then return nil, err end
      if has_answered then break end
    end
    if has_answered then return true end
    core.sleep(POLL_MS)
  until core.now() >= deadline
  local late = {}
  for i, id in ipairs(ids) do late[i] = { id = id, err = timed_out(hub_id, id) } end
  say(late)
  return true
end

ask.handle("state_here", function(_, hub_id, id, ms, extent) return core.state_read(hub_id, id, ms, extent) end)

-- With a database, a node reads the row itself. It asks the child's node only while it cannot reach the database.
local function may_ask_holder(hub_id)
  if rows.exist(hub_id) then return core.is_partitioned(hub_id) end
  return not core.is_partitioned(hub_id)
end

-- Returns nothing unless a holder is known.
local function read_from_holder(hub_id, id, ms, extent)
  if not may_ask_holder(hub_id) then return nil end
  local holder = core.child_holder(hub_id, id, 1)
  if not holder then return nil end
  if holder == core.node_self() then return core.state_read(hub_id, id, ms, extent) end
  return ask.node(holder, { "state_here", hub_id, id, ms, extent }, ms + ANSWER_MS)
end

--- One child's state, which usually takes one question.
---@param hub_id string
---@param id string
---@param ms number
---@param extent? phub.states.extent
---@return string? packed
---@return phub.error?  as in a phub.states.entry
function states.read_one(hub_id, id, ms, extent)
  local deadline = core.now() + ms
  local packed, err = read_from_holder(hub_id, id, ms, extent)
  if packed then return packed end
  if err and err.code == "not_found" then return nil, err end
  if err and left(deadline) == 0 then return nil, timed_out(hub_id, id) end
  local entry
  local ok, problem = states.read(hub_id, { id }, left(deadline), function(entries) entry = entries[1] end, extent)
  if not ok then return nil, problem end
  return entry.packed, entry.err
end

--- Asks the child's holder a question, whose last argument is the time that is left, until the holder is not busy.
---@param hub_id string
---@param id string
---@param question table
---@param ms number
---@param say? fun(part: any[])
---@return any, phub.error?
local function ask_settled_holder(hub_id, id, question, ms, say)
  local deadline, last = core.now() + ms, #question + 1
  repeat
    local nodes, err = nodes_for(hub_id, id, deadline)
    if not nodes then return nil, err end
    for _, node in ipairs(nodes) do
      question[last] = left(deadline)
      local answer, problem = ask_holder(node, question, deadline, say)
      if not is_busy(problem) then return answer, problem end
    end
    core.sleep(POLL_MS)
  until core.now() >= deadline
  return nil, timed_out(hub_id, id)
end

---@param packed string
---@param say fun(pieces: string[])
---@return true
local function say_in_pieces(packed, say)
  for first = 1, #packed, PIECES * PIECE_BYTES do
    local pieces = {}
    for at = first, math.min(first + PIECES * PIECE_BYTES - 1, #packed), PIECE_BYTES do
      pieces[#pieces + 1] = packed:sub(at, at + PIECE_BYTES - 1)
    end
    say(pieces)
    core.sleep(0)
  end
  return true
end

--- Passes the state of a child that this node holds, with its rows, to `say`, in pieces.
---@param hub_id string
---@param id string
---@param ms number
---@param say fun(pieces: string[])
---@return true?, phub.error?
function states.read_whole_here(hub_id, id, ms, say)
  local packed, err = core.state_read(hub_id, id, ms, "rows")
  if not packed then return nil, err end
  return say_in_pieces(packed, say)
end

--- The same for a child on any node. Together the pieces are one committed state, for core.state_unpack.
---@param hub_id string
---@param id string
---@param ms number
---@param say fun(pieces: string[])
---@return true?, phub.error?
function states.read_whole(hub_id, id, ms, say)
  local deadline = core.now() + ms
  local packed = rows.whole_sleeper(hub_id, id, deadline)
  if packed then return say_in_pieces(packed, say) end
  return ask_settled_holder(hub_id, id, { "whole_state_here", hub_id, id }, left(deadline), say)
end

-- ---- replacements --------------------------------------------------------------------------------

---@param hub_id string
---@param id string
---@param change phub.states.change
---@param ms number
---@return boolean?, phub.error?
function states.replace_here(hub_id, id, change, ms)
  return core.state_replace(hub_id, id, ms, change.packed, change.version, change.revision, change.rows)
end

--- Replaces a child's state. After any failure but `busy` the write may have happened, so it is not repeated.
---@param hub_id string
---@param id string
---@param change phub.states.change
---@param ms number
---@return boolean? changed  false: the child has that state already
---@return phub.error?
function states.replace(hub_id, id, change, ms)
  return ask_settled_holder(hub_id, id, { "set_state_here", hub_id, id, change }, ms)
end

return states
