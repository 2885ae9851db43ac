-- Checks the invariants of the exactly-once protocol (doc/dev/once_protocol.md) at each step of a simulated cluster.
--
-- The checker follows the cluster's trace (lua/src/testing/trace.h). It learns of writes and commits from the core, and
-- of messages from the primitives that lua/phub/app/once calls, so it trusts nothing that lua/phub/app/once keeps in memory.
--
-- A write establishes *facts*, each of which is a letter and a message id:
--
--   s  the sender has stored the message, in its journal or outbox
--   o  the sender has stored the outcome, or has given the message up
--   r  the target has stored a receipt
--   k  the target has stored a reply under a key; the address of the target and the key stand for the id
--
-- A fact holds once its write is committed. A write may also outlive its node without that node learning of a commit.
-- Its facts hold from the moment at which a later instance has read them, or the hub reports that the child has ended.
local core = require "phub.app.core"

local invariants = {}

local NIL = "\xc0"

local function address(hub, child) return hub .. "/" .. child end

-- ---- On a node

local function trace_loads()
  local add_messages = core.once_add_messages
  function core.once_add_messages(pid, records)
    add_messages(pid, records)
    local hub, child = core.once_child()
    if hub then core.trace("load", hub, child, assert(core.once_pack(records, "records"))) end
    return records
  end
end

local function trace_ends()
  local child_await = core.child_await
  function core.child_await(hub, child, timeout)
    local runs, err = child_await(hub, child, timeout)
    if not runs and err.code == "no_child" then core.trace("absent", hub, child) end
    return runs, err
  end
end

local function trace_releases()
  local record = core.once_record
  function core.once_record(pid, name, value)
    if value == nil and name:byte() == ("r"):byte() then core.trace("release", name:sub(2)) end
    return record(pid, name, value)
  end
end

local function ids_of(envelope)
  if not envelope.casts then return envelope.batch or { envelope.id } end
  local ids = {}
  for i, cast in ipairs(core.once_unpack(envelope.casts)) do ids[i] = cast[1] end
  return ids
end

local function trace_messages()
  local hub_call = core.hub_call
  function core.hub_call(hub, target, message, options)
    if getmetatable(message) ~= core.once_envelope then return hub_call(hub, target, message, options) end
    local ids = ids_of(message)
    for i = 1, message.op == "execute" and #ids or 0 do core.trace("execute", ids[i]) end
    local answer, err = hub_call(hub, target, message, options)
    local outcome = type(answer) == "table" and answer.outcome
    if outcome and outcome.reply and answer.holder then core.trace("reply", message.id) end
    for i = 1, type(answer) == "table" and answer.delivered or 0 do core.trace("reply", ids[i]) end
    return answer, err
  end
end

local function trace_keyed_replies()
  local caller = require "phub.app.once.delivery.caller"
  local call = caller.call
  function caller.call(hub_call, hub, target, message, options)
    local reply, err = call(hub_call, hub, target, message, options)
    if not err then
      core.trace("keyed_reply", type(hub) == "string" and hub or hub.hub_id, target.id or target, options.key)
    end
    return reply, err
  end
  require "phub.app.once".call_with_key = caller.call
end

--- Call this first in the `setup` of each node.
function invariants.trace()
  core.trace_saves()
  trace_loads()
  trace_ends()
  trace_releases()
  trace_messages()
  trace_keyed_replies()
end

-- ---- In the test

local Checker = {}
Checker.__index = Checker

function Checker:require(holds, text, node, ...)
  self.checks[text] = (self.checks[text] or 0) + 1
  if holds then return end
  error(("invariant violated on node %d: %s (%s)"):format(node, text, table.concat({ ... }, ", ")), 0)
end

local events = {}

-- A handle is one opening of a child's register on one node.
function events:open(node, hub, child)
  local at = address(hub, child)
  self.openings[at] = (self.openings[at] or 0) + 1
  self.handles[node][at] = { address = at, opening = self.openings[at], records = {}, facts = {}, writes = {} }
end

-- The id of the message that a record obliges its child to send, if there is one.
local function pending_message(name, value)
  local kind = name:sub(1, 1)
  if value and (kind == "o" or kind == "j" and value.kind == "call" and not value.outcome) then return value.id end
end

local function has_reply(key_record) return key_record[3] or key_record.outcome and key_record.outcome.reply end

function events:record(node, hub, child, name, packed)
  local handle, kind = self.handles[node][address(hub, child)], name:sub(1, 1)
  local old, new = handle.records[name], packed ~= NIL and core.once_unpack(packed) or nil
  local function add(fact) table.insert(handle.facts, fact) end
  if kind == "k" then return new and has_reply(new) and add("k" .. address(handle.address, name:sub(2))) end
  handle.records[name] = new
  if kind == "r" and new and (not old or old.outcome) then add(name) end
  local was_pending, is_pending = pending_message(name, old), pending_message(name, new)
  if is_pending then add("s" .. is_pending) end
  if was_pending and was_pending ~= is_pending then add("o" .. was_pending) end
end

local function pending_messages(records)
  local ids = {}
  for name, value in pairs(records) do ids[pending_message(name, value) or false] = true end
  ids[false] = nil
  return ids
end

function events:write(node, hub, child, number)
  local handle = self.handles[node][address(hub, child)]
  local write, pending = { handle = handle, number = number, facts = {}, repeats = {} }, nil
  for _, fact in ipairs(handle.facts) do
    if fact:find "^o" then pending = pending or pending_messages(handle.records) end
    if not (fact:find "^o" and pending[fact:sub(2)]) then -- a replay may move an entry to another record
      write.facts[#write.facts + 1], write.repeats[fact] = fact, self.holds[fact]
      self.first_writers[fact] = self.first_writers[fact] or handle
      if fact:find "^s" then self.unsettled[handle.address][fact:sub(2)] = true end
    end
  end
  handle.facts = {}
  table.insert(handle.writes, write)
  if self.on_write then self.on_write(node, write.facts) end
end

function events:commit(node, hub, child, number)
  local writes = self.handles[node][address(hub, child)].writes
  while writes[1] and writes[1].number <= number do
    local write = table.remove(writes, 1)
    for _, fact in ipairs(write.facts) do
      if fact:find "^r" then
        self:require(not (write.repeats[fact] or self.executed[fact]), "a message id commits once", node, child, fact)
        self.executed[fact] = true
      end
      if fact:find "^o" then self.unsettled[write.handle.address][fact:sub(2)] = nil end
      self.holds[fact] = true
    end
  end
end

-- The child no longer has these messages to send, so those outcomes that it has written were committed.
local function settle_all_but(self, at, pending)
  local unsettled = self.unsettled[at]
  for id in pairs(unsettled) do
    if not pending[id] and self.first_writers["o" .. id] then self.holds["o" .. id], unsettled[id] = true, nil end
  end
end

function events:absent(_, hub, child) settle_all_but(self, address(hub, child), {}) end

-- The first instance of an opening reads committed records. Later ones may also read writes of that opening.
function events:load(node, hub, child, packed)
  local handle = self.handles[node][address(hub, child)]
  handle.records, handle.facts = core.once_unpack(packed), {}
  if handle.is_loaded then return end
  handle.is_loaded = true
  local pending = pending_messages(handle.records)
  for id in pairs(pending) do self.holds["s" .. id] = true end
  for name in pairs(handle.records) do
    if name:find "^r" then self.holds[name] = true end
  end
  settle_all_but(self, handle.address, pending)
end

function events:execute(node, id)
  self:require(self.holds["s" .. id], "a message leaves only after its journal or outbox is committed", node, id)
end

function events:reply(node, id)
  self:require(self.holds["r" .. id], "a reply leaves only after its commit", node, id)
end

function events:release(node, id)
  self:require(self.holds["o" .. id], "a receipt is released only after its sender's outcome is committed", node, id)
end

-- Keys are not loaded, so the trace does not show which of them a later opening has inherited.
function events:keyed_reply(node, hub, child, key)
  local fact = "k" .. address(address(hub, child), key)
  local writer = self.first_writers[fact]
  local may_be_inherited = writer and writer.opening < self.openings[writer.address]
  self:require(self.holds[fact] or may_be_inherited, "a reply to a key leaves only after its commit", node, child, key)
end

--- Checks the events since the last call. Raises at the first violation.
function Checker:check()
  for _, event in ipairs(self.cluster.world:trace()) do events[event[2]](self, event[1], table.unpack(event, 3)) end
end

local function table_of_tables()
  return setmetatable({}, { __index = function(t, key)
    t[key] = {}
    return t[key]
  end })
end

--- Checks a cluster whose nodes call `invariants.trace`, after each `cluster:sleep`. Returns the checker, whose field
--- `checks` counts the checks of each invariant. A test may set its field `on_write` to a function(node number, facts).
function invariants.watch(cluster)
  local self = setmetatable({ cluster = cluster, checks = {}, holds = {}, executed = {}, first_writers = {},
    openings = {}, handles = table_of_tables(), unsettled = table_of_tables() }, Checker)
  local sleep = cluster.sleep
  function cluster.sleep(_, ms)
    sleep(cluster, ms)
    self:check()
  end
  return self
end

return invariants
