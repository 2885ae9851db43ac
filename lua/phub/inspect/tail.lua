-- The nodes' side of `phub tail`.
--
-- For each reader, a node has a *tap*: an observer with a bounded list of lines. The reader fetches the lines, so a slow
-- reader finds the list full, and a count of what it has lost. The node that the command has asked renews the taps of all
-- nodes for as long as it can reach the command.
local actor_names = require "phub.internal.actor_names"
local ask = require "phub.peer.ask"
local core = require "phub.core"
local leaving = require "phub.internal.leaving"
local monitors = require "phub.peer.monitors"
local server_taps = require "phub.inspect.server_taps"
local sorted_keys = require "phub.internal.sorted_keys"

local tail = {}

local MAX_LINES = 2000
local RENEW_MS, ASK_MS, LEASE_MS = 1000, 1000, 10000
local FETCH_MS = 1000 -- for which a leaving node waits for its readers
local POLL_MS = 20

---@class phub.tail.filter
---@field target? string  a type, the id of an actor or another child, a registered name or a pid
---@field hub? string  of a child with that id
---@field has_args? boolean

---@class phub.tail.line
---@field number integer  of its tap
---@field time integer  ms since 1970, at the method's end
---@field node string
---@field actor string  or the id, name or pid of another server
---@field is_server? true
---@field hub? string  of such a server
---@field method string  or its callback
---@field sender string
---@field outcome string
---@field reason? any
---@field reason_cut? phub.excerpt.cut
---@field ms number
---@field trace_id? string
---@field args? any[]  json.null stands for nil
---@field arg_cuts? (phub.excerpt.cut|false)[]  for each argument, if some is shortened
---@field result? any
---@field result_cut? phub.excerpt.cut

---@class phub.tail.cursor  what a reader has got of one tap
---@field tap integer
---@field count integer

---@class phub.tail.batch
---@field lines phub.tail.line[]
---@field lost integer
---@field cursor phub.tail.cursor

---@class phub.tail.tap
---@field filter phub.tail.filter
---@field source? table  of its lines: the actors, or server_taps
---@field detach? fun()
---@field id integer  random, since a node that restarts counts from 0 again
---@field lines phub.tail.line[]
---@field count integer  of all lines, kept or not
---@field expires? number
local Tap = {}
Tap.__index = Tap

-- ---- Taps

---@class phub.tail.actors
---@field has_target fun(target: string): boolean
---@field attach fun(tap: phub.tail.tap): fun()  returns what detaches the tap

local actors ---@type phub.tail.actors?

--- For phub.actor, before this node answers a question.
---@param source phub.tail.actors
function tail.set_actors(source) actors = source end

---@param filter phub.tail.filter
---@return boolean
local function wants_actors(filter)
  if not actors or filter.hub and filter.hub ~= actor_names.HUB then return false end
  return not filter.target or actors.has_target(filter.target)
end

-- The source may change, because a node can join before its program has defined the target's type.
function Tap:attach()
  local source = wants_actors(self.filter) and actors or server_taps
  if source == self.source then return end
  if self.detach then self.detach() end
  self.source = source
  self.detach = source.attach(self)
end

--- Begins to collect the lines of this node.
---@param filter phub.tail.filter  has a target, unless the node has actors
---@return phub.tail.tap
function tail.open(filter)
  local tap = setmetatable({ id = core.once_random(), filter = filter, lines = {}, count = 0 }, Tap)
  tap:attach()
  return tap
end

--- Counts a line, and makes it if there is room.
---@param make fun(): table  the fields of a line, without its number, time and node
function Tap:add(make)
  local line = #self.lines < MAX_LINES and make()
  self.count = self.count + 1
  if not line then return end
  line.number = self.count
  line.time = core.wall()
  line.node = core.node_self()
  table.insert(self.lines, line)
end

--- The lines after the cursor. They are kept until a later cursor passes them, because an answer may be lost.
---@param cursor? phub.tail.cursor  of the last batch that the reader has got
---@return phub.tail.batch
function Tap:take(cursor)
  local known, lines = cursor and cursor.tap == self.id and cursor.count or 0, {}
  for _, line in ipairs(self.lines) do lines[#lines + 1] = line.number > known and line or nil end
  self.lines = table.move(lines, 1, #lines, 1, {})
  return { lines = lines, lost = self.count - known - #lines, cursor = { tap = self.id, count = self.count } }
end

-- ---- Questions of other nodes

local taps = {} ---@type table<string, phub.tail.tap>  by reader

local function close(reader)
  local tap = taps[reader]
  taps[reader] = nil
  if tap then tap.detach() end
  return true
end

local function expire(reader, tap)
  while taps[reader] == tap and core.now() < tap.expires do core.sleep(tap.expires - core.now()) end
  if taps[reader] == tap then close(reader) end
end

-- Answers true for the target of actors, and otherwise as server_taps.classify.
local function renew(reader, filter)
  if not actors and not filter.target then
    return nil, core.error("not_supported", core.node_self() .. " runs no actors")
  end
  if not taps[reader] then
    local tap = tail.open(filter)
    taps[reader] = tap
    core.spawn(function() expire(reader, tap) end)
  end
  taps[reader]:attach()
  taps[reader].expires = core.now() + LEASE_MS
  return wants_actors(filter) or server_taps.classify(filter.target)
end

-- The children of a leaving node have stopped or moved by now. Their last lines would go with the node.
local function await_readers()
  local deadline, counts = core.now() + FETCH_MS, {}
  core.undisturbed(function()
    for _, tap in pairs(taps) do counts[tap] = tap.count end
  end)
  for tap, count in pairs(counts) do
    while tap.lines[1] and tap.lines[1].number <= count and core.now() < deadline do core.sleep(POLL_MS) end
  end
end
leaving.register("tails", await_readers)

---@param kinds table  the set of all nodes' answers to `renew`
---@return phub.error?
local function find_refusal(filter, kinds, failed)
  if kinds[true] or kinds.server and not kinds.process then return nil end
  if kinds.process then
    return core.error("invalid_argument", filter.target .. " is no gen_server, so it has no callbacks")
  end
  if not filter.target then
    return core.error("invalid_argument", "no node runs actors: name a child or another server")
  end
  local text = filter.target .. " is neither an actor type nor TYPE:NAME, and no child or process has that name"
  for _, node in ipairs(sorted_keys(failed)) do text = ("%s; %s"):format(text, failed[node].message) end
  return core.error("invalid_argument", text)
end

-- Returns true for each node whose lines are shown, and an error code for the others.
---@return table<string, true|string>
---@return phub.error?  the target cannot be tapped
local function renew_all(reader, filter)
  local answers, failed = ask.all({ "tail", "renew", reader, filter }, ASK_MS)
  local kinds, states = {}, {}
  for node, answer in pairs(answers) do
    kinds[answer] = true
    states[node] = true
  end
  for node, err in pairs(failed) do states[node] = err.code end
  return states, find_refusal(filter, kinds, failed)
end

-- Children move to a new node sooner than the next round. It is asked until its program knows the target.
---@param node string
local function tap_new_node(node, reader, filter)
  local deadline = core.now() + RENEW_MS
  while ask.has_command(reader) and core.now() < deadline do
    if ask.node(node, { "tail", "renew", reader, filter }, ASK_MS) then return end
    core.sleep(POLL_MS)
  end
end

-- Each round sends the nodes' states.
local function keep_open(say, reader, filter)
  local monitor = monitors.add(function(event, node)
    if event == "nodeup" then core.spawn(function() tap_new_node(node, reader, filter) end) end
  end)
  local _ <close> = setmetatable({}, { __close = function()
    monitors.remove(monitor)
    ask.all({ "tail", "close", reader }, ASK_MS)
  end })
  local is_first = true
  while ask.has_command(reader) do
    local states, refusal = renew_all(reader, filter)
    if is_first and refusal then return nil, refusal end
    say({}, states)
    is_first = false
    core.sleep(RENEW_MS)
  end
end

local function take_all(say, reader, cursors)
  local batches = ask.all({ "tail", "take", reader, cursors }, ASK_MS)
  for node, batch in pairs(batches) do
    if batch and batch.lines[1] then say(batch.lines) end
    batches[node] = batch and { lost = batch.lost, cursor = batch.cursor } or nil
  end
  return batches
end

-- For a reader without a lasting connection, whose taps expire when it stops asking.
local function poll(say, reader, filter, cursors)
  local states, refusal = renew_all(reader, filter)
  if refusal then return nil, refusal end
  for node, state in pairs(states) do states[node] = state ~= true or nil end
  return { batches = take_all(say, reader, cursors), silent = sorted_keys(states) }
end

local QUESTIONS = {
  poll = poll,
  keep_open = keep_open,
  take_all = take_all,
  renew = function(_, reader, filter) return core.undisturbed(renew, reader, filter) end,
  take = function(_, reader, cursors)
    local tap = taps[reader]
    return tap and core.undisturbed(tap.take, tap, cursors[core.node_self()]) or false
  end,
  close = function(_, reader) return close(reader) end,
}

--- Answers { "tail", name, arguments... }.
---@param say phub.peer.say
---@param name string
---@return any
---@return phub.error?
function tail.answer(say, name, ...) return QUESTIONS[name](say, ...) end

return tail
