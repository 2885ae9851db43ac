-- On a node: durable counters in the hub "h", each with a process that increments it again and again.
local phub = require "phub"
local process = phub.process

local writers = {}

local all, is_stopped, running = {}, false, 0

function writers.start_counter() return phub.gen_server.start_link(writers) end

function writers.init() return 0 end

function writers.handle_call(count) return count + 1, count + 1 end

local function increment(id, key, timeout)
  local spec = { id = id, start = { "spec.app.support.writers", "start_counter" }, durable = true }
  return phub.call("h", spec, true, { key = key, timeout = timeout })
end

-- A writer without an id starts a new child with each call.
local function write_once(w, name)
  local began, key = process.now(), ("%s %d"):format(name, w.count)
  local count, err = increment(w.id or key, key)
  while not count do
    table.insert(w.errors, tostring(err))
    process.sleep(10)
    count, err = increment(w.id or key, key)
  end
  w.count = w.count + 1
  if count ~= (w.id and w.count or 1) then w.wrong = ("%s has counted %d"):format(key, count) end
  w.longest, w.last_began = math.max(w.longest, process.now() - began), began
end

--- Starts n counters and their writers, and one writer of new children. All calls have a key and the default timeout.
---@param n integer
---@param pause_ms number  between two calls of a writer
function writers.start(n, pause_ms)
  for i = 0, n do
    local name = ("%s %d"):format(phub.node.self(), i)
    assert(increment(name, "first", 60000))
    all[name] = { id = i > 0 and name or nil, node = phub.get_pid("h", name).node, count = 1, longest = 0,
      last_began = 0, errors = {} }
  end
  for name, w in pairs(all) do
    process.undisturbed(function() running = running + 1 end)
    process.spawn(function()
      repeat
        write_once(w, name)
        process.sleep(pause_ms)
      until is_stopped
      process.undisturbed(function() running = running - 1 end)
    end)
  end
end

--- Waits until each writer has completed a new call, and stops them. Raises if a count was wrong.
---@param victim string  the name of a node
---@return { affected: number, others: number, errors: string[] }  the longest waits in ms: for the victim's children and
---  new children, and for all others
function writers.finish(victim)
  local now, result = process.now(), { affected = 0, others = 0, errors = {} }
  for _, w in pairs(all) do
    while w.last_began < now do process.sleep(10) end
  end
  is_stopped = true
  while running > 0 do process.sleep(10) end
  for _, w in pairs(all) do
    assert(not w.wrong, w.wrong)
    local group = (not w.id or w.node == victim) and "affected" or "others"
    result[group] = math.max(result[group], w.longest)
    table.move(w.errors, 1, #w.errors, #result.errors + 1, result.errors)
  end
  return result
end

return writers
