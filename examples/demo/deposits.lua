-- The demo's first act. Three nodes of `phub serve` run wallet.lua, clients deposit over HTTP, and one node is killed
-- meanwhile. A client repeats a request with the same idempotency key until a node answers. In the end, each balance
-- must be the sum of that wallet's deposits.
local http = require "phub.http"
local json = require "phub.json"
local process = require "phub.process"
local node_process = require "demo.node_process"
local screen = require "demo.screen"

local WALLETS, CLIENTS = 50, 12
local PHASE_MS, PHASE_DEPOSITS = 2000, 200 -- the least load before the kill, and again after it
local REPEATS = 50
local POLL_MS, LIMIT_MS = 50, 60000

---@class demo.deposit
---@field wallet string
---@field amount integer
---@field key? string  the idempotency key
---@field balance? integer  the first reply
---@field node? demo.node  the node that sent the first reply

local say = screen.say
local nodes = {} ---@type demo.node[]
local deposits = {} ---@type demo.deposit[]
local answered, retried, slowest_ms = 0, 0, 0.0

-- ---- clients -------------------------------------------------------------------------------

--- Chooses a running node, as a load balancer would.
---@return demo.node
local function any_node()
  local chosen
  repeat chosen = nodes[math.random(#nodes)] until chosen.state == "up"
  return chosen
end

--- Sends a request until a node answers it.
---@param deposit demo.deposit
---@return integer balance
---@return demo.node node  the node that answered
---@return integer attempts
local function send(deposit)
  local deadline, attempts = process.now() + LIMIT_MS, 0
  while true do
    local target = any_node()
    local response, err = http.request {
      url = ("http://%s/wallet/%s/add"):format(target.address, deposit.wallet),
      headers = { ["Idempotency-Key"] = deposit.key },
      json = { amount = deposit.amount },
      proxy = false,
    }
    attempts = attempts + 1
    if response and response.status == 200 then
      return json.decode(response.body) --[[@as integer]], target, attempts
    end
    local may_repeat = not response or response.status == 503 or response.status == 504
    if not may_repeat or process.now() > deadline then
      error(("%s: %s"):format(target.short, response and response.body or tostring(err)), 0)
    end
    process.sleep(10)
  end
end

local function make_deposit()
  local deposit = { wallet = "user" .. math.random(WALLETS), amount = math.random(100) } ---@type demo.deposit
  process.undisturbed(function()
    deposits[#deposits + 1] = deposit
    deposit.key = "deposit-" .. #deposits
  end)
  local began = process.now()
  local balance, target, attempts = send(deposit)
  process.undisturbed(function()
    deposit.balance, deposit.node, target.count = balance, target, target.count + 1
    answered, slowest_ms = answered + 1, math.max(slowest_ms, process.now() - began)
    if attempts > 1 then retried = retried + 1 end
  end)
end

--- Starts the clients. The failure of a client ends the calling process.
---@return fun() stop  waits until every deposit has its reply
local function start_clients()
  local main, is_stopping = process.self(), false
  for _ = 1, CLIENTS do
    process.spawn_link(function()
      local ok, problem = pcall(function() repeat make_deposit() until is_stopping end)
      if not ok then process.exit(problem) end
      process.send(main, "stopped")
    end)
  end
  return function()
    is_stopping = true
    for _ = 1, CLIENTS do process.receive(function(message) return message == "stopped" end) end
  end
end

local function watch_load()
  local ends_at, least = process.now() + PHASE_MS, answered + PHASE_DEPOSITS
  repeat
    process.sleep(POLL_MS)
    screen.update(nodes, "replies", answered)
  until process.now() >= ends_at and answered >= least
end

-- ---- stages --------------------------------------------------------------------------------

local function start_nodes()
  say "Three nodes run `phub serve wallet.lua`"
  for i = 1, 3 do
    nodes[i] = node_process.serve("wallet" .. i, "wallet.lua", "wallet1@127.0.0.1", 3)
    nodes[i].count = 0
  end
  local first = { wallet = "ann", amount = 100, key = "gift" } ---@type demo.deposit
  for _, remark in ipairs { "", " (added once)" } do
    local balance = send(first)
    say('  POST /wallet/ann/add {"amount": %d} with key "%s" -> %d%s', first.amount, first.key, balance, remark)
    if balance ~= first.amount then error(("ann has %d after a deposit of %d"):format(balance, first.amount), 0) end
  end
end

---@param victim demo.node
local function kill_under_load(victim)
  say("\n%d clients make random deposits into %d wallets", CLIENTS, WALLETS)
  local stop_clients = start_clients()
  repeat watch_load() until victim.count >= REPEATS
  victim:kill()
  say("  kill -9 %s, after %d deposits", victim.short, answered)
  watch_load()
  stop_clients()
  screen.table(nodes, "replies", answered)
  say("  deposits that needed a retry: %d; the slowest deposit took %.0f ms", retried, slowest_ms)
end

--- Repeats the last requests that the killed node answered, as if their replies had been lost.
---@param victim demo.node
local function repeat_requests(victim)
  local repeated = 0
  for i = #deposits, 1, -1 do
    local deposit = deposits[i]
    if deposit.node == victim and repeated < REPEATS then
      local balance = send(deposit)
      if balance ~= deposit.balance then
        error(("%s got the reply %d, and then %d"):format(deposit.key, deposit.balance, balance), 0)
      end
      repeated = repeated + 1
    end
  end
  say("  sent the last %d requests that %s answered again: the same replies", repeated, victim.short)
end

local function check_balances()
  local expected, deposited, held = {}, 0, 0
  for _, deposit in ipairs(deposits) do
    expected[deposit.wallet] = (expected[deposit.wallet] or 0) + deposit.amount
    deposited = deposited + deposit.amount
  end
  for wallet, sum in pairs(expected) do
    local balance = send { wallet = wallet, amount = 0 }
    if balance ~= sum then error(("%s has %d after deposits of %d"):format(wallet, balance, sum), 0) end
    held = held + balance
  end
  say("  %d deposits add up to %d; the wallets hold %d", #deposits, deposited, held)
end

--- Runs the act, and raises an error if a check fails.
return function()
  start_nodes()
  kill_under_load(nodes[2])
  repeat_requests(nodes[2])
  check_balances()
  for _, each in ipairs(nodes) do each:stop() end
end
