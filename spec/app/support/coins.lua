-- Coins that never rest: actors and the children of the hub "grid" keep casting them to each other. Each child records
-- the hops that it has handled, so an audit finds every cast that was lost or repeated.
-- spec/app/samples/backup-3 holds states and casts of this module.
local actor = require "phub.actor"
local phub = require "phub"

local coins = { COUNT = 6, is_at_rest = false }

local CHILDREN, MS = 4, 60000

local function meter(number)
  local start = { "spec.app.support.coins", "start_meter" }
  return { id = "m" .. number, start = start, durable = true, exactly_once = true }
end

local function record(state, coin, hop)
  local seen = state.seen[coin] or { count = 0, sum = 0 }
  state.seen[coin] = { count = seen.count + 1, sum = seen.sum + hop }
  if coins.is_at_rest then table.insert(state.resting, { coin = coin, hop = hop }) end
  return not coins.is_at_rest
end

local function next_child(coin, hop) return (coin:byte(-1) + hop // 2) % CHILDREN end

local Purse = actor("purse", { state = { seen = {}, resting = {} } })

function Purse:take(coin, hop)
  if record(self, coin, hop) then assert(phub.cast("grid", meter(next_child(coin, hop)), { coin, hop + 1 })) end
end

function Purse:read() return self end

local Meter = {}

function Meter.init() return { seen = {}, resting = {} } end

function Meter.handle_cast(state, message)
  local coin, hop = message[1], message[2]
  if record(state, coin, hop) then Purse(next_child(coin, hop), { cast = true }):take(coin, hop + 1) end
end

function Meter.handle_call(state) return state end

function coins.start_meter() return phub.gen_server.start_link(Meter) end

--- Starts both hubs. `options` has the storages `actors` and `grid`, the cluster's `size`, and `is_at_rest`.
function coins.start(options)
  coins.is_at_rest = options.is_at_rest
  local size = options.size
  local has_directory = not options.grid:find "^postgresql:"
  local quorum = phub.strategy.partition_tolerance.static_quorum { quorum_size = size // 2 + 1, startup_confirm = true }
  assert(phub.start_link { hub_id = "grid", storage = options.grid, founding_size = has_directory and size or nil,
    partition_tolerance_strategy = has_directory and quorum or nil })
  actor.start { storage = options.actors, cluster_size = size }
end

function coins.toss()
  for i = 1, coins.COUNT do assert(Purse(i % CHILDREN, { timeout = MS }):take("c" .. i, 1) ~= false) end
end

local function read_all()
  local states = {}
  for number = 0, CHILDREN - 1 do
    table.insert(states, (assert(Purse(number, { timeout = MS }):read())))
    table.insert(states, (assert(phub.call("grid", meter(number), "read", MS))))
  end
  return states
end

--- The hops of each coin so far, their sums, and the hops at which it has come to rest.
function coins.count()
  local books = {}
  for i = 1, coins.COUNT do books["c" .. i] = { count = 0, sum = 0, rests = {} } end
  for _, state in ipairs(read_all()) do
    for coin, seen in pairs(state.seen) do
      books[coin].count = books[coin].count + seen.count
      books[coin].sum = books[coin].sum + seen.sum
    end
    for _, rest in ipairs(state.resting) do table.insert(books[rest.coin].rests, rest.hop) end
  end
  return books
end

local function has_work()
  for _, book in pairs(coins.count()) do
    if not book.rests[1] then return true end
  end
  return false
end

--- On a node at rest: raises unless each coin has made each hop once, and at least as many as in the books `least`.
function coins.audit(least)
  local deadline = phub.process.now() + MS / 2
  while has_work() and phub.process.now() < deadline do phub.process.sleep(50) end
  phub.process.sleep(300) -- for a second copy of a coin
  for coin, book in pairs(coins.count()) do
    local hops = book.rests[1]
    assert(#book.rests == 1, ("coin %s exists %d times"):format(coin, #book.rests))
    local is_exact = book.count == hops and book.sum == hops * (hops + 1) // 2
    assert(is_exact, ("coin %s rests at hop %d, and has made %d"):format(coin, hops, book.count))
    assert(not least or hops >= least[coin].count, ("coin %s has lost acknowledged hops"):format(coin))
  end
end

return coins
