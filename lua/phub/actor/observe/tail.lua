-- The nodes' side of `phub tail`.
--
-- For each reader, a node has a *tap*: an observer with a bounded list of lines. The reader fetches the lines, so a slow
-- reader finds the list full, and a count of what it has lost. The node that the command has asked renews the taps of all
-- nodes for as long as it can reach the command.
local ask = require "phub.peer.ask"
local core = require "phub.core"
local excerpts = require "phub.actor.observe.excerpts"
local observers = require "phub.actor.observe.observers"
local registry = require "phub.actor.base.registry"
local senders = require "phub.actor.observe.senders"
local sorted_keys = require "phub.internal.sorted_keys"

local tail = {}

local MAX_LINES, MAX_ARGUMENTS = 2000, 10
local RENEW_MS, ASK_MS, LEASE_MS = 1000, 1000, 10000

---@class phub.tail.filter
---@field target? string  a type or an actor's id
---@field has_args? boolean

---@class phub.tail.line
---@field number integer  of its tap
---@field time integer  ms since 1970, at the method's end
---@field node string
---@field actor string
---@field method string
---@field sender string
---@field outcome phub.actor.call_outcome
---@field reason? any
---@field ms number
---@field trace_id? string
---@field args? any[]  json.null stands for nil
---@field result? any

---@class phub.tail.cursor  what a reader has got of one tap
---@field tap integer
---@field count integer

---@class phub.tail.batch
---@field lines phub.tail.line[]
---@field lost integer
---@field cursor phub.tail.cursor

---@class phub.tail.tap : phub.actor.observer
---@field id integer  random, since a node that restarts counts from 0 again
---@field lines phub.tail.line[]
---@field count integer  of all lines, kept or not
---@field expires? number
local Tap = {}
Tap.__index = Tap

-- ---- Taps

local function arguments_of(message)
  local args = {}
  for i = 1, math.min(message.n - 1, MAX_ARGUMENTS) do
    args[i] = excerpts.value(message[i + 1])
    if args[i] == nil then args[i] = core.json_null end
  end
  if message.n - 1 > MAX_ARGUMENTS then args[#args + 1] = "..." end
  return args
end

local function line_of(call, number, has_args)
  local message, input = call.message, call.run and call.run.message
  local sender = call.kind == "task" and senders.text("actor", call.id) or senders.text(senders.of(message, input))
  local line = { number = number, time = core.wall(), node = core.node_self(), actor = call.id,
    method = excerpts.name(observers.method_name(call)), sender = excerpts.name(sender), outcome = call.outcome,
    reason = excerpts.value(call.reason), ms = call.ms, trace_id = senders.trace_id(message, input) }
  if has_args then line.args, line.result = call.args or arguments_of(message), excerpts.value(call.result) end
  return line
end

--- Begins to collect the lines of this node.
---@param filter phub.tail.filter
---@return phub.tail.tap
function tail.open(filter)
  local tap, target = setmetatable({ id = core.once_random(), lines = {}, count = 0 }, Tap), filter.target
  local function is_shown(call)
    return not call.is_hidden and (not target or call.type == target or call.id == target)
  end
  function tap.began(call) -- the method may change its arguments
    if filter.has_args and is_shown(call) then call.args = call.args or arguments_of(call.message) end
  end
  function tap.ended(call)
    if not is_shown(call) then return end
    tap.count = tap.count + 1
    if #tap.lines < MAX_LINES then table.insert(tap.lines, line_of(call, tap.count, filter.has_args)) end
  end
  observers.add(tap)
  return tap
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
  observers.remove(taps[reader])
  taps[reader] = nil
  return true
end

local function expire(reader, tap)
  while taps[reader] == tap and core.now() < tap.expires do core.sleep(tap.expires - core.now()) end
  if taps[reader] == tap then close(reader) end
end

-- Answers whether this node has the type.
local function renew(reader, filter)
  if not taps[reader] then
    local tap = tail.open(filter)
    taps[reader] = tap
    core.spawn(function() expire(reader, tap) end)
  end
  taps[reader].expires = core.now() + LEASE_MS
  return not filter.target or (registry.get(filter.target) or registry.parse_id(filter.target)) ~= nil
end

local function has_true(answers)
  for _, answer in pairs(answers) do
    if answer then return true end
  end
  return false
end

local function refuse_target(filter)
  return nil, core.error("invalid_argument", filter.target .. " is neither an actor type nor TYPE:NAME")
end

-- Each round sends the nodes that have a tap, and the error code of the others.
local function keep_open(say, reader, filter)
  local _ <close> = setmetatable({}, { __close = function() ask.all({ "tail", "close", reader }, ASK_MS) end })
  local is_first = true
  while ask.has_command(reader) do
    local answers, failed = ask.all({ "tail", "renew", reader, filter }, ASK_MS)
    if is_first and not has_true(answers) then return refuse_target(filter) end
    for node in pairs(answers) do answers[node] = true end
    for node, err in pairs(failed) do answers[node] = err.code end
    say({}, answers)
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
  local answers, failed = ask.all({ "tail", "renew", reader, filter }, ASK_MS)
  if not has_true(answers) then return refuse_target(filter) end
  return { batches = take_all(say, reader, cursors), silent = sorted_keys(failed) }
end

local QUESTIONS = {
  poll = poll,
  keep_open = keep_open,
  take_all = take_all,
  renew = function(_, reader, filter) return renew(reader, filter) end,
  take = function(_, reader, cursors) return taps[reader] and taps[reader]:take(cursors[core.node_self()]) or false end,
  close = function(_, reader) return close(reader) end,
}

--- Answers { "tail", name, arguments... }.
---@param say phub.peer.say
---@param name string
---@return any
---@return phub.error?
function tail.answer(say, name, ...) return QUESTIONS[name](say, ...) end

return tail
