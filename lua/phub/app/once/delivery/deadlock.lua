-- Finds children that wait for each other's replies, and refuses one call of the cycle that has not begun.
--
-- A child that waits cannot read its mailbox, so its node answers for it.
local ask = require "phub.peer.ask"
local core = require "phub.core"
local outbox = require "phub.app.once.delivery.outbox"
local values = require "phub.app.once.base.values"

local deadlock = {}

---@class phub.once.wait  a call that a callback waits for
---@field hub string
---@field child string
---@field call string  the message id
---@field is_behind_casts? boolean
---@field is_of_function? true  the call of an awaited future.async. It has no message id, and never gives way

local ASK_MS = 2000
local MAX_NESTING = 8 -- functions may await each other in a cycle
local CIRCULAR = "these children wait for each other's replies: %s; use a cast in one direction"
local BEHIND_CASTS = "these children wait for each other's replies: %s. The call to %s also waits for earlier casts " ..
  "to that child: remove one of the calls"

-- ---- The target's node

local function has_begun(self, id)
  local from = self.run and self.run.message.from or self.journal and self.journal.head.message.from
  return self.receipts[id] ~= nil or type(from) == "table" and from.call == id
end

local function wait_of(self, item)
  local message = item.message
  local child = values.id_of(message.to)
  local queue = self.queues[values.address(message.hub, child)]
  return { hub = message.hub, child = child, call = message.id, is_behind_casts = queue and queue[queue.first] ~= item }
end

---@param pid phub.pid  of an instance
---@return phub.once.wait?
local function wait_of_function(pid)
  for _ = 1, MAX_NESTING do
    local worker, _, is_unconditional = core.awaited_worker(pid)
    if not is_unconditional then return nil end
    local call = core.pending_call(worker)
    if call then
      return call.child and { hub = call.hub, child = call.child, call = core.text(worker), is_of_function = true }
    end
    pid = worker
  end
end

---@class phub.once.probe_hints
---@field toward? string[]  addresses. An open call to the first possible one is reported in place of the awaited call
---@field sender? string  an address, for `paused_for`

---@class phub.once.probe_result
---@field begun boolean
---@field answered boolean
---@field waits? phub.once.wait
---@field has_more? boolean  calls beside that one may be open
---@field caller? phub.once.wait  the child that the running callback has to answer, and its call
---@field paused_for? phub.once.wait  the sender's messages wait until the queue to this child is shorter
---@field wait? phub.once.wait  added by the asker: what it has asked about

local function caller_of(run)
  local message = run and run.message
  if not (message and message.sender and message.callback == "handle_call") then return nil end
  return { hub = message.sender.hub, child = message.sender.id, call = message.from.call }
end

local function open_call_toward(self, addresses)
  for _, address in ipairs(addresses) do
    local queue = self.queues[address]
    local item = queue and queue[queue.last]
    if item and item.done and not item.done.state then return item end
  end
end

local function awaited_queue(self, sender)
  for _, pause in next, self.pauses or {} do
    local item = pause.senders[sender] and pause.queue[pause.queue.first]
    if item then return wait_of(self, item) end
  end
end

--- What has become of a call to this instance, and what the instance waits for.
---@param self phub.once.instance
---@param id string
---@param hints? phub.once.probe_hints
---@return phub.once.probe_result
function deadlock.probe(self, id, hints)
  local receipt, run = self.receipts[id], self.run
  local item = run and run.waits_for
  if item and hints and hints.toward then item = open_call_toward(self, hints.toward) or item end
  return { begun = has_begun(self, id), answered = receipt ~= nil and receipt.outcome ~= nil,
    waits = item and wait_of(self, item) or run and wait_of_function(self.pid),
    has_more = run and run.open_calls ~= nil, caller = caller_of(run),
    paused_for = hints and hints.sender and awaited_queue(self, hints.sender) }
end

--- Makes sure that no transmission so far will run. Returns the outcome if the call has one; nil if it has begun.
---
--- The caller has stopped its courier, but an `execute` may be in the mailbox or on its way, so the ticket is dropped.
--- This instance may itself be outdated, and a later one may have run the call. The checkpoint fails in that case, and
--- otherwise shows that the outcome which is returned is committed.
---@param self phub.once.instance
---@param id string
---@return { outcome?: phub.once.outcome, holder?: phub.pid, revoked?: true }?
function deadlock.revoke(self, id)
  local receipt = self.receipts[id]
  local outcome = receipt and receipt.outcome
  if not outcome and has_begun(self, id) then return nil end
  self.tickets[id] = nil
  if not self:checkpoint() then return nil end
  return outcome and { outcome = outcome, holder = self.pid } or { revoked = true }
end

-- ---- The caller

local function address_of(wait) return values.address(wait.hub, wait.child) end

local function ask_target(question, wait, hints)
  local pid = core.get_pid(wait.hub, wait.child)
  if not pid then return nil end
  return ask.some({ pid.node }, { "once", question, wait.hub, wait.child, wait.call, hints }, ASK_MS)[pid.node]
end

-- The addresses of this child, of the child whose call it handles, and so on. All of these wait for this child.
---@return phub.once.probe_hints
local function toward_callers(self)
  local own = values.address(self.hub, self.id)
  local addresses, is_seen, caller = { own }, { [own] = true }, caller_of(self.run)
  while caller and not is_seen[address_of(caller)] do
    is_seen[address_of(caller)] = true
    table.insert(addresses, address_of(caller))
    local status = ask_target("probe", caller)
    caller = status and status.caller
  end
  return { toward = addresses }
end

-- Follows one open call of each child, until it comes back to this one. The result has the answer of each target.
---@param item phub.once.item
---@param hints? phub.once.probe_hints
---@return phub.once.probe_result[]?  nil if there is no such cycle
---@return boolean  some child on the way has further open calls
local function find_cycle(self, item, hints)
  local cycle, seen, wait, has_more = {}, {}, wait_of(self, item), false
  while not seen[wait.call] do
    local status = ask_target("probe", wait, hints)
    if status and not cycle[1] then item.has_begun = status.begun and not status.answered end
    if not status or not status.waits then break end
    has_more = has_more or status.has_more == true
    seen[wait.call], cycle[#cycle + 1], status.wait = true, status, wait
    if wait.child == self.id and wait.hub == self.hub then return not item.done.state and cycle or nil, has_more end
    wait = status.waits
  end
  return nil, has_more
end

-- One call ends the cycle: one whose reply is merely stuck, else the one with the greatest id that has not begun.
local function choose(cycle)
  local chosen
  for _, status in ipairs(cycle) do
    if status.answered then return status.wait.call end
    local may_give_way = not (status.begun or status.wait.is_of_function)
    if may_give_way and (not chosen or status.wait.call > chosen) then chosen = status.wait.call end
  end
  return chosen
end

local function list(cycle, field)
  local names = {}
  for i, status in ipairs(cycle or {}) do names[i] = status.wait[field] end
  return table.concat(names, ", ")
end

local observer ---@type fun(id: string, text: string)?

--- Calls fn for each cycle that a child of this node ends, even if its callback ignores the error.
---@param fn fun(id: string, text: string)
function deadlock.observe(fn) observer = fn end

local function describe(cycle)
  for _, status in ipairs(cycle) do
    if status.wait.is_behind_casts then return BEHIND_CASTS:format(list(cycle, "child"), status.wait.child) end
  end
  return CIRCULAR:format(list(cycle, "child"))
end

local function give_way(self, item, cycle)
  local text = describe(cycle)
  if observer then observer(self.id, text) end
  local refusal = outbox.answered(values.failure("circular_call", text))
  if outbox.withdraw(self, item, refusal) then return end
  outbox.interrupt(self, item, function()
    local answer = ask_target("revoke", wait_of(self, item))
    return answer and (answer.revoked and refusal or outbox.answered(answer.outcome, answer.holder))
  end)
end

-- Only a cycle that is found twice has existed at one moment.
---@return boolean  other hints may find a cycle
local function try_path(self, item, hints)
  local cycle, has_more = find_cycle(self, item, hints)
  if not cycle or choose(cycle) ~= item.message.id then return has_more end
  if list(find_cycle(self, item, hints), "call") ~= list(cycle, "call") then return has_more end
  give_way(self, item, cycle)
  return false
end

--- Looks for a cycle through the awaited call, and ends that call if it is the one to give way.
---
--- All children see the same cycle of awaited calls, so one of them ends it. The second search only saves time.
---@param self phub.once.instance
---@param item phub.once.item
function deadlock.check(self, item)
  if item.is_being_checked then return end
  item.is_being_checked = true
  if try_path(self, item) then try_path(self, item, toward_callers(self)) end
  item.is_being_checked = false
end

--- The same for a call that has left with the awaited one.
---@param self phub.once.instance
---@param item phub.once.item
function deadlock.check_later(self, item)
  if item.is_being_checked or item.has_begun or item.done.state then return end
  item.is_being_checked = true
  try_path(self, item, toward_callers(self))
  item.is_being_checked = false
end

--- True if a queue of this instance waits for itself, through calls and through the pauses of backpressure.lua.
---@param self phub.once.instance
---@param queue phub.once.queue  that is not empty
---@return boolean
function deadlock.is_queue_in_cycle(self, queue)
  local own, seen = values.address(self.hub, self.id), {}
  local sender, wait = own, wait_of(self, queue[queue.first])
  while not seen[wait.call] do
    seen[wait.call] = true
    local status = ask_target("probe", wait, { sender = sender })
    sender, wait = address_of(wait), status and (status.paused_for or status.waits)
    if not wait then return false end
    if sender == own and address_of(wait) == queue.name then return true end
  end
  return false
end

return deadlock
