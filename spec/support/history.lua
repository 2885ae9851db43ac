-- Checks the journals of spec.support.ledger for linearizability.
--
-- Each state of a counter has its own count and names the increment that produced it. So the replies alone fix the
-- order of all operations, and no search is needed: that order has to be consistent, and to agree with real time. A call
-- without a reply may take effect once, at any time after its invocation.
local uv = require "luv"

local history = {}

local NEVER = math.huge

--- Adds the operations of one journal to `counters`. Other kinds of lines are skipped.
---@param next_line fun(): string?  each with its newline
function history.parse(counters, next_line)
  local open = {}
  for line in next_line do
    local kind, token, time, rest = line:match "^(%a+) (%S+) (%d+) (.*)\n$" -- a kill may cut the last line off
    if kind == "reply" then
      local op, count, writer = open[token], rest:match "^(%d+) (%S+)$"
      op.returned, op.count, op.writer, open[token] = tonumber(time), tonumber(count), writer, nil
    elseif kind == "increment" or kind == "read" then
      open[token] = { token = token, increments = kind == "increment", invoked = tonumber(time) }
      counters[rest] = counters[rest] or {}
      table.insert(counters[rest], open[token])
    end
  end
end

--- The operations in a folder of journals, by the id of their counter.
function history.read(folder)
  local counters = {}
  for name in uv.fs_scandir_next, assert(uv.fs_scandir(folder)) do
    history.parse(counters, (io.lines(folder .. "/" .. name, "L")))
  end
  return counters
end

local function show(op)
  local outcome = op.returned and ("found %d by %s at %d"):format(op.count, op.writer, op.returned) or "no reply"
  return ("%s %s (invoked at %d, %s)"):format(op.increments and "increment" or "read", op.token, op.invoked, outcome)
end

-- The increment that produced each count, and the reverse, as far as replies tell. Raises for a contradiction.
local function find_writers(ops)
  local increments, writers, counts = {}, {}, {}
  for _, op in ipairs(ops) do increments[op.token] = op.increments and op or nil end
  local function note(count, writer, witness)
    if not writer then error(show(witness) .. " found a state that no increment has written", 0) end
    if (writers[count] or writer) ~= writer then
      error(("the count %d was written twice: by %s and by %s"):format(count, show(writers[count]), show(writer)), 0)
    end
    if (counts[writer] or count) ~= count then error(show(writer) .. " took effect twice", 0) end
    writers[count], counts[writer] = writer, count
  end
  for _, op in ipairs(ops) do
    if op.returned and op.count > 0 then note(op.count, increments[op.writer], op) end
    if op.returned and op.increments then note(op.count + 1, op, op) end
  end
  return writers, counts
end

local function check_counter(ops)
  local writers, counts = find_writers(ops)
  local readers, unexplained, highest = {}, {}, 0
  for _, op in ipairs(ops) do
    highest = math.max(highest, counts[op] or op.count or 0)
    if op.increments and not counts[op] then unexplained[#unexplained + 1] = op end
    if op.returned and not op.increments then
      readers[op.count] = readers[op.count] or {}
      table.insert(readers[op.count], op)
    end
  end
  table.sort(unexplained, function(a, b) return a.invoked > b.invoked end)

  -- Each operation takes effect as early as possible: after its own invocation, and after that of all before it.
  local latest = { invoked = -NEVER }
  local function follow(op)
    if (op.returned or NEVER) < latest.invoked then
      error(("%s has to follow %s"):format(show(op), show(latest)), 0)
    end
  end
  for count = 0, highest do
    if count > 0 then
      local writer = writers[count] or table.remove(unexplained)
      if not writer then error(("no increment can have written the count %d"):format(count), 0) end
      follow(writer)
      if writer.invoked > latest.invoked then latest = writer end
    end
    for _, reader in ipairs(readers[count] or {}) do follow(reader) end
    for _, reader in ipairs(readers[count] or {}) do
      if reader.invoked > latest.invoked then latest = reader end
    end
  end
end

--- How many calls had a reply, and how many none.
function history.count(counters)
  local answered, all = 0, 0
  for _, ops in pairs(counters) do
    all = all + #ops
    for _, op in ipairs(ops) do answered = answered + (op.returned and 1 or 0) end
  end
  return answered, all - answered
end

--- Raises unless the history of each counter is linearizable, which needs journals that nobody writes to any more.
--- Returns `history.count`.
function history.check(counters)
  for id, ops in pairs(counters) do
    local ok, problem = pcall(check_counter, ops)
    if not ok then error(("the history of %s is not linearizable: %s"):format(id, problem), 2) end
  end
  return history.count(counters)
end

--- The ids of all counters that were called.
function history.ids(folder)
  local ids = {}
  for id in pairs(history.read(folder)) do ids[#ids + 1] = id end
  return ids
end

return history
