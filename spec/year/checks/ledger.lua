-- Judges the logs of the accounts. Every reply has the whole log, and each entry is unique, so linearizability needs no
-- search: all logs that clients see are prefixes of one list, and none is shorter than one seen before its request.
--
--   <ID>                      a call from outside
--   <ID to B>, <ID from A>    a message between accounts, in the sender's log and in the target's
--   <ID begun>, <ID ended>    work that has to end exactly once
--   <ID impossible: WHY>      must never be committed

---@class year.ledger
---@field logs table<integer, string[]>  by account, the longest that a client has seen
---@field denied table<string, phub.error>  the entries of calls whose error says that they have not run
---@field first_event integer  entries of earlier events may lack their counterparts, after a loss that was accepted
---@field restored_by table<integer, integer>  by account: the same for its own work and messages, after its restore
local Ledger = {}
Ledger.__index = Ledger

---@return year.ledger
function Ledger.new() return setmetatable({ logs = {}, denied = {}, first_event = 0, restored_by = {} }, Ledger) end

function Ledger:is_judged(entry) return tonumber(entry:match "%d+") >= self.first_event end

---@return table<integer, string[]>  what clients have seen so far
function Ledger:snapshot()
  local logs = {}
  for account, log in pairs(self.logs) do logs[account] = log end
  return logs
end

local function judge(self, event, account, log, before)
  local known, is_present = self.logs[account] or {}, {}
  event:check(#log >= #before, "safety: account %d lacks the acknowledged %s", account, before[#log + 1])
  for i, entry in ipairs(log) do
    event:check(entry == (known[i] or entry), "safety: account %d has %s in the place of %s", account, entry, known[i])
    event:check(not self.denied[entry], "safety: %s has run in spite of its error %s", entry, self.denied[entry])
    if i > #known and self:is_judged(entry) then
      event:check(not is_present[entry], "safety: account %d has %s twice", account, entry)
      event:check(not entry:find "impossible", "safety: account %d has %s", account, entry)
    end
    is_present[entry] = true
  end
  if #log > #known then self.logs[account] = log end
end

--- Judges the log that a request returns, if any.
---@param event year.event
---@param request fun(): string[]?, any
function Ledger:observe(event, account, request)
  local before = self.logs[account] or {}
  local log, err = request()
  if log then judge(self, event, account, log, before) end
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
function Ledger.check_rows(event, account)
  local row = event:call("account:" .. account, nil, "read_papers")
  if row ~= "intact" then event.life:fail("safety: row %d of account %d does not match its state", row, account) end
end

--- Reads and changes each account whose row works.
---@param event year.event
function Ledger:touch_all(event)
  event:in_parallel(event.settings.accounts, function(account)
    if event.faults:has_failing_row("account:" .. account) then return end
    self:call(event, account, "read")
    Ledger.check_rows(event, account)
    self:call(event, account, "touch")
  end)
end

local function ids_with(self, account, suffix, peer)
  local first = math.max(self.first_event, self.restored_by[account] or 0, self.restored_by[peer] or 0)
  local ids, pattern = {}, ("^<(%%S+) %s%s>$"):format(suffix, peer or "")
  for _, entry in ipairs(self.logs[account] or {}) do
    if tonumber(entry:match "%d+") >= first then ids[#ids + 1] = entry:match(pattern) end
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
