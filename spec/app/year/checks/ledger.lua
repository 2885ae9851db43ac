-- Judges the logs of the accounts. Every reply has the whole log, and each entry is unique, so linearizability needs no
-- search: all logs that clients see are prefixes of one list, and none is shorter than one seen before its request.
--
--   <ID>                      a call from outside
--   <ID to B>, <ID from A>    a message between accounts, in the sender's log and in the target's
--   <ID begun>, <ID ended>    work that has to end exactly once
--   <ID impossible: WHY>      must never be committed
--
-- The earlier messages of a restored actor need not balance.

---@class year.ledger
---@field logs table<integer, string[]>  by account, the longest that a client has seen
---@field denied table<string, phub.error>  the entries of calls whose error says that they have not run
---@field first_event integer  entries of earlier events may lack their counterparts, after a doubtful restore
---@field excused table<integer, true>  the same for single events, after a loss that was accepted
---@field restored_by table<integer, integer>  by account: the same for its own work and messages, after its restore
local Ledger = {}
Ledger.__index = Ledger

---@param excused? table<integer, true>
---@return year.ledger
function Ledger.new(excused)
  return setmetatable({ logs = {}, denied = {}, first_event = 0, excused = excused or {}, restored_by = {} }, Ledger)
end

local function event_of(entry) return tonumber(entry:match "%d+") end

function Ledger:is_judged(entry) return event_of(entry) >= self.first_event and not self.excused[event_of(entry)] end

---@return table<integer, string[]>  what clients have seen so far
function Ledger:snapshot()
  local logs = {}
  for account, log in pairs(self.logs) do logs[account] = log end
  return logs
end

---@param event year.event
---@param log string[]
---@param before string[]  what it has to include
function Ledger:judge(event, account, log, before)
  local id, known, is_present = "account:" .. account, self.logs[account] or {}, {}
  event:check_of(id, #log >= #before, "safety: account %d lacks the acknowledged %s", account, before[#log + 1])
  for i, entry in ipairs(log) do
    local is_same, denial = entry == (known[i] or entry), self.denied[entry]
    event:check_of(id, is_same, "safety: account %d has %s in the place of %s", account, entry, known[i])
    event:check_of(id, not denial, "safety: %s has run in spite of its error %s", entry, denial)
    if i > #known and self:is_judged(entry) then
      event:check_of(event_of(entry), not is_present[entry], "safety: account %d has %s twice", account, entry)
      event:check_of(event_of(entry), not entry:find "impossible", "safety: account %d has %s", account, entry)
    end
    is_present[entry] = true
  end
  if #log >= #known then self.logs[account] = log end
end

--- Judges the log that a request returns, if any.
---@param event year.event
---@param request fun(): string[]?, any
function Ledger:observe(event, account, request)
  local before = self.logs[account] or {}
  local log, err = request()
  if log then self:judge(event, account, log, before) end
  return log, err
end

--- Calls a method whose first argument is `id`, which is also the key. Nil: the outcome is unknown.
---@param event year.event
---@param id? string
function Ledger:call(event, account, method, id, ...)
  local arguments = { id, ... }
  return self:observe(event, account, function()
    return event:call("account:" .. account, id and method .. " " .. id, method, table.unpack(arguments))
  end)
end

--- An account's rows match its state, even after a loss.
---@param event year.event
---@param options? { lists: boolean?, is_slow: boolean? }
function Ledger:check_rows(event, account, options)
  self:observe(event, account, function()
    local reply = event:call("account:" .. account, nil, "read_papers", options or { lists = true })
    if reply.difference then event.life:fail("safety: a reader of account %d %s", account, reply.difference) end
    return reply.log
  end)
end

--- Reads and changes each account whose row works.
---@param event year.event
function Ledger:touch_all(event)
  event:in_parallel(event.settings.accounts, function(account)
    if event.faults:has_failing_row("account:" .. account) then return end
    self:check_rows(event, account)
    self:call(event, account, "touch")
  end)
end

local function ids_with(self, account, suffix, peer)
  local first = math.max(self.restored_by[account] or 0, self.restored_by[peer] or 0)
  local ids, pattern = {}, ("^<(%%S+) %s%s>$"):format(suffix, peer or "")
  for _, entry in ipairs(self.logs[account] or {}) do
    local id = entry:match(pattern)
    if id and self:is_judged(id) and event_of(id) >= first then table.insert(ids, id) end
  end
  return ids
end

local function difference(first, second)
  for i = 1, math.max(#first, #second) do
    if first[i] ~= second[i] then return first[i] or "nothing", second[i] or "nothing" end
  end
end

--- Describes the first entry that lacks its counterpart, or has it out of order.
---@return string?
function Ledger:find_imbalance(accounts)
  for account = 1, accounts do
    local begun, ended = ids_with(self, account, "begun"), ids_with(self, account, "ended")
    table.sort(begun)
    table.sort(ended)
    if difference(begun, ended) then
      return ("account %d has begun %s, and ended %s"):format(account, difference(begun, ended))
    end
    for target = 1, accounts do
      local sent, got = difference(ids_with(self, account, "to ", target), ids_with(self, target, "from ", account))
      if sent then return ("account %d has sent %s, and account %d has got %s"):format(account, sent, target, got) end
    end
  end
end

return Ledger
