-- On a node: trivial tasks and maps, orders to compare them with, sleeping tasks, and the cancel of a stream.
local actor = require "phub.actor"
local hidden_actors = require "spec.app.support.hidden_actors"
local http = require "phub.http"
local measure = require "spec.bench.measure"
local phub = require "phub"
local process = phub.process

local tasks = {}

local ACCOUNTS, CALLERS, PATIENT = 100, 100, { timeout = 300000 }

local Account = actor("account", { state = { count = 0 } })
function Account:add() self.count = self.count + 1 end

local Order = actor("order", {})
function Order:place(n) self.is_paid = Account("stock" .. n % ACCOUNTS):add() and Account(n % ACCOUNTS):add() end

local Owner = actor("owner", {})
function Owner:start(count, ...)
  for _ = 1, count do self.task = actor.task(...) end
end
function Owner:cancel() return actor.cancel_task(self.task) end
function Owner.remove() actor.delete() end
function Owner.count() return hidden_actors.count_records() end

function Owner.tasks.nothing() end
function Owner.tasks.sleep() process.sleep(24 * 3600 * 1000) end
function Owner.tasks.stream(_, url) http.request { url = url, timeout = 300000, on_line = function() end } end
function Owner.tasks.map(_, count)
  local items = {}
  for i = 1, count do items[i] = i end
  assert(#actor.map("nothing", items, { limit = CALLERS }) == count)
end

--- The hub is linked to the process that starts it, so that process stays.
function tasks.serve(storage, size)
  process.spawn(function()
    actor.start { storage = storage, cluster_size = size }
    process.sleep(math.huge)
  end)
  while not phub.is_alive "actors" do process.sleep(10) end
end

local function concurrently(count, fn)
  local self, number = process.self(), 0
  for caller = 1, CALLERS do
    process.spawn_link(function()
      for _ = 1, count // CALLERS do
        number = number + 1
        assert(fn(caller, number))
      end
      process.send(self, "done")
    end)
  end
  for _ = 1, CALLERS do process.receive() end
end

local function await_tasks(name)
  while assert(Owner(name, PATIENT):count()) > 0 do process.sleep(50) end
end

local function await_ends()
  while phub.metrics().tasks > 0 do process.sleep(500) end
  while hidden_actors.ids()[1] do process.sleep(200) end
end

--- Each of the next three functions returns the number of its operations.
function tasks.orders(count, prefix)
  concurrently(count, function(_, n) return Order(prefix .. n, PATIENT):place(n) end)
  return count
end

--- Each task is started by a call of its own.
function tasks.trivial(count)
  concurrently(count, function(caller) return Owner(caller, PATIENT):start(1, "nothing") end)
  for caller = 1, CALLERS do await_tasks(caller) end
  await_ends()
  return count
end

function tasks.map(count)
  assert(Owner("mapper", PATIENT):start(1, "map", count))
  await_tasks "mapper"
  await_ends()
  return count
end

local function resident_bytes()
  collectgarbage()
  local status <close> = assert(io.open "/proc/self/status")
  return tonumber(status:read "a":match "RssAnon:%s*(%d+)") * 1024
end

--- The growth of this node, which must be the only one, by so many sleeping tasks of one owner. Then deletes the owner.
function tasks.sleepers(count)
  local before, lua = resident_bytes(), collectgarbage "count"
  for started = CALLERS, count, CALLERS do
    assert(Owner("sleeper", PATIENT):start(CALLERS, "sleep"))
    while phub.metrics().waiting_tasks < started do process.sleep(20) end
  end
  local bytes = resident_bytes() - before
  lua = (collectgarbage "count" - lua) * 1024
  assert(Owner("sleeper", PATIENT):remove())
  return bytes, lua, (measure.timed(await_ends))
end

--- The seconds from the call of a cancel until the server finds the stream's connection closed, in ascending order.
function tasks.cancels(count)
  local self, times = process.self(), {}
  local server <close> = assert(phub.socket.serve("127.0.0.1", 0, function(client)
    repeat until client:receive() == ""
    client:send "HTTP/1.1 200 OK\r\n\r\nfirst\n"
    process.send(self, "streaming")
    process.send(self, client:receive() or "closed")
  end))
  for i = 1, count do
    assert(Owner(i, PATIENT):start(1, "stream", "http://127.0.0.1:" .. select(2, server:getsockname())))
    assert(process.receive() == "streaming")
    times[i] = measure.timed(function() assert(Owner(i, PATIENT):cancel() and process.receive() == "closed") end)
  end
  table.sort(times)
  return times
end

return tasks
