-- Loops over keys that only their addresses tell apart. A replay visits such keys in another order.
--
-- That does no harm to a sum, but would repeat or skip a step, call or cast. So the mistake is an entry of the journal
-- that is made while such a loop is on the stack.
local core = require "phub.core"
local mistakes = require "phub.app.once.replay.mistakes"
local program = require "phub.internal.program"

local unordered_loops = {}

local REMEDY = "Use strings or numbers as keys, such as ids, or keep a list"
local IN_LOOP = "a replay would repeat or skip this %s, because its loop visits keys that only their addresses tell " ..
  "apart. " .. REMEDY
local AFTER_LOOP = "a replay may visit these keys in another order, because only their addresses tell them apart. " ..
  "That is wrong if a later step or call depends on the order. " .. REMEDY
local TRAVERSAL = 3 -- the upvalue of the iterator of `pairs`
local WEAK_KEYS = { __mode = "k" }

---@class phub.once.unordered_loops
---@field threads table<userdata|table, thread>  by the traversal of `pairs`, or by the table of `next`
---@field place? string  of the latest loop, until a step or call has followed

--- For lua/src/app/process/pairs.c, which has met such keys.
---@param loop userdata|table
function unordered_loops.note(loop)
  local run = core.once_instance(core.self()).run
  run.unordered_loops = run.unordered_loops or { threads = setmetatable({}, WEAK_KEYS) }
  run.unordered_loops.threads[loop] = coroutine.running()
  run.unordered_loops.place = program.place()
end

-- A generic `for` keeps its iterator and its table in two hidden locals, which end with the loop.
---@param thread thread
---@param level integer
---@param threads table<userdata|table, thread>
---@return boolean
local function has_loop(thread, level, threads)
  for number = 1, math.huge do
    local name, iterator = debug.getlocal(thread, level, number)
    if not name then break end
    if name == "(for state)" and type(iterator) == "function" then
      local _, source = debug.getlocal(thread, level, number + 1)
      local _, traversal = debug.getupvalue(iterator, TRAVERSAL)
      if iterator == next and threads[source] then return true end
      if type(traversal) == "userdata" and threads[traversal] then return true end
    end
  end
  return false
end

-- A suspended coroutine may have been given up in the middle of its loop.
---@param threads table<userdata|table, thread>
---@return boolean
local function is_in_loop(threads)
  local is_searched = {}
  for _, thread in core.unordered_next, threads do
    local status = coroutine.status(thread)
    local is_active = status == "running" or status == "normal"
    local level = 0
    while is_active and not is_searched[thread] and debug.getinfo(thread, level, "") do
      if has_loop(thread, level, threads) then return true end
      level = level + 1
    end
    is_searched[thread] = true
  end
  return false
end

--- Precedes an entry of a run that has met such keys.
---@param loops phub.once.unordered_loops
---@param entry phub.once.entry
function unordered_loops.check(loops, entry)
  if entry.is_reading then return end
  if is_in_loop(loops.threads) then
    loops.place = nil
    mistakes.raise(program.place(), IN_LOOP, entry.kind)
  elseif loops.place and entry.kind ~= "cast" then -- a replay may change a cast
    program.advise(loops.place, AFTER_LOOP)
    loops.place = nil
  end
end

return unordered_loops
