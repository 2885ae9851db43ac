-- On a node: durable children that count the calls of each node, and a client that calls them at a steady rate.
local phub = require "phub"
local process = require "phub.process"
local child = require "spec.bench.child"

local outages = {}

local TICK_MS, CALL_MS = 5, 30000

function outages.init() return {} end

function outages.handle_call(counts, client)
  counts[client] = (counts[client] or 0) + 1
  return counts[client]
end

function outages.start() return phub.gen_server.start_link(outages) end

function outages.begin(n, durable)
  local specs = {}
  for i = 1, n do specs[i] = { id = child.id(i), start = { "spec.bench.work.outages", "start" }, durable = durable } end
  local options = { awaitable = true, timeout = 120000, await_timeout = 120000 }
  assert(assert(phub.start_children("h", specs, options)):await(120000).status == "ok")
end

local told, busy = {}, {} -- by the child's number
local seen, client_process

local function call(i, client)
  local began = process.now()
  local count, err = phub.call("h", child.id(i), client, CALL_MS)
  busy[i] = nil
  seen.times[#seen.times + 1] = process.now() - began
  if not count then
    seen.failed[err.code] = (seen.failed[err.code] or 0) + 1
  elseif count <= (told[i] or 0) then
    seen.fell_back = seen.fell_back + 1
  else
    told[i] = count
  end
end

--- Calls the children 1 to n in turn, so many a second. `before` is what an earlier node of this client was told.
function outages.load(client, n, rate, before)
  told, seen = before or {}, { times = {}, failed = {}, fell_back = 0 }
  client_process = process.spawn(function()
    local began, made = process.now(), 0
    while true do
      while made < (process.now() - began) * rate / 1000 do
        made = made + 1
        local i = (made * 7919 + client * 1013) % n + 1
        if not busy[i] then busy[i] = process.spawn(call, i, client) end
      end
      process.sleep(TICK_MS)
    end
  end)
end

--- What has happened since the last time: calls, those that took longer than `ms`, errors by their code, and answers
--- that were no higher than the one before.
function outages.seen(ms)
  local last, slow, longest = seen, 0, 0
  seen = { times = {}, failed = {}, fell_back = 0 }
  for _, time in ipairs(last.times) do slow, longest = slow + (time >= ms and 1 or 0), math.max(longest, time) end
  return { calls = #last.times, slow = slow, longest = longest, failed = last.failed, fell_back = last.fell_back }
end

function outages.told() return told end

--- No more calls begin, and those under way end.
function outages.rest()
  process.kill(client_process, "kill")
  while next(busy) do process.sleep(TICK_MS) end
end

--- Returns when n children run, by this node's registry.
function outages.await(n)
  for i = 1, n do
    while not phub.get_pid("h", child.id(i)) do process.sleep(TICK_MS) end
  end
end

return outages
