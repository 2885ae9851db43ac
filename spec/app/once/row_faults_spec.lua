-- extra: generated faults of a row, in many simulated clusters
-- If a call has waited for a child's row, the time of that fault does not make the child's keys expire
-- (doc/dev/uptime.md). PHUB_SPEC_SEEDS=n runs n histories, from the seed PHUB_SPEC_SEED.
--
-- The histories leave out the two exceptions of doc/dev/uptime.md. Each has one fault, which is met after more than
-- a period, and a node stops or joins only after the fault has been stored.
local first_seed = require "spec.support.seed"
local folders = require "spec.support.folders"
local late_timers = require "spec.app.support.late_timers"
local phub = require "phub"
local testing = require "phub.testing"

local SEEDS = tonumber(os.getenv "PHUB_SPEC_SEEDS") or 200
local LIFETIME = 150000
local PERIOD = LIFETIME // 3
local STORED_MS = 3000 -- after this wait, a probe has stored the fault with the child's type
local SOURCE = [[
local phub = require "phub"
local Wallet = phub.actor("wallet", { state = { n = 0 }, sleep_after = %d })
function Wallet:pay() self.n = self.n + 1 return self.n end
function Wallet:visit() self.visits = (self.visits or 0) + 1 return true end
function Wallet:suspend() phub.actor.after(0, "check", phub.actor.now() + 2000) end
function Wallet:check(time) assert(require "phub.core".wall() >= time) end

local server = {}
package.loaded.server = server
function server.start() return phub.gen_server.start_link(server) end
function server.init() return { pay = 0, visit = 0 } end
function server.handle_call(state, method) state[method] = state[method] + 1 return state[method] end
]]

local CALLS = {
  plain = { method = "visit" },
  short_key = { method = "visit", key = "short", key_lifetime = LIFETIME // 10 },
  suspension = { method = "suspend" }, -- only for actors
  repetition = { method = "pay", key = "k", key_lifetime = LIFETIME },
}

local function send(history, call, timeout)
  local options = { key = call.key, key_lifetime = call.key_lifetime, timeout = timeout }
  if history.is_actor then
    local wallet = phub.actor "wallet"(1, options)
    return wallet[call.method](wallet)
  end
  local spec = { id = "server", start = { "server", "start" }, durable = true, exactly_once = true }
  spec.sleep_after = history.sleep_after
  return phub.call("actors", spec, call.method, options)
end

local function draw_history(seed)
  math.randomseed(seed)
  local function pick(list) return list[math.random(#list)] end
  local history = {
    seed = seed,
    nodes = pick { 1, 3 },
    is_actor = pick { false, true },
    sleep_after = pick { 1000, 1000, 1000, 1000000000 },
    condition = pick { "locked", "unsavable", "failing", "unreadable" },
    onset = pick { math.random(0, 1000), math.random(1000, 3000), math.random(3000, LIFETIME // 10) },
    call_at = pick { math.random(PERIOD, 4 * PERIOD), math.random(4 * PERIOD, 138 * LIFETIME // 100) },
    is_clock_behind = pick { false, true, true },
    is_timer_delayed = pick { false, true },
    call = pick { "plain", "short_key", "repetition" },
    wait = math.floor(60 * 2 ^ (math.random() * 6)),
    event = pick { false, false, false, "stop", "kill", "join" },
    pause = pick { 0, math.random(5000) },
  }
  if history.event then history.wait = history.wait + STORED_MS end
  return history
end

local function text_of(history)
  local parts = {}
  for name, value in pairs(history) do table.insert(parts, ("%s = %s"):format(name, value)) end
  table.sort(parts)
  return table.concat(parts, ", ")
end

local function start(history)
  local path = folders.new() .. "/app.lua"
  folders.write(path, SOURCE:format(history.sleep_after))
  local actors = { path, storage = "postgresql:///keys" }
  return testing.cluster { seed = history.seed, nodes = history.nodes, actors = actors }
end

-- Returns true if the call has waited for the row.
local function meet_fault(c, history)
  local id = history.is_actor and "wallet:1" or "server"
  c:sleep(history.onset)
  c.database:set_row(id, history.condition)
  c:sleep(history.call_at - history.onset)
  if history.is_clock_behind then late_timers.set_clocks_back(c, history.call_at - PERIOD + 6000) end
  if history.is_timer_delayed then late_timers.delay(c) end
  local _, err = c[#c]:run(send, history, CALLS[history.call], history.wait)
  local is_outage = history.event == "stop" or history.event == "kill"
  if is_outage then
    for _, node in ipairs(c) do node[history.event](node) end
  elseif history.event == "join" then
    c:add()
    late_timers.set_clocks_back(c, 0) -- if the clocks differ, alarms come late, and their sleeps do not count
  end
  c.database:set_row(id, "healthy")
  if is_outage then
    for _, node in ipairs(c) do node:start() end
  end
  return err ~= nil
end

-- Returns true if the call has waited for the row.
local function check(history)
  local context = text_of(history)
  local c <close> = start(history)
  local function pay() return assert(c[1]:run(send, history, CALLS.repetition, 60000)) end
  assert.equal(1, pay(), context)
  local has_met = meet_fault(c, history)
  if has_met then
    c:sleep(history.pause)
    assert.equal(1, pay(), context)
    c:sleep(LIFETIME * 3 // 4)
    assert.equal(1, pay(), context)
  end
  local payments = pay()
  c:sleep(3 * LIFETIME)
  assert.equal(payments + 1, pay(), context)
  return has_met
end

local RARE_HISTORIES = {
  ["after which the child falls asleep before its timer"] = {
    condition = "unsavable", call = "repetition", call_at = 114000, wait = 180, is_clock_behind = true,
  },
  ["after which the child is suspended before its timer"] = {
    condition = "unsavable", call = "suspension", call_at = 202000, wait = 60, is_clock_behind = true,
    is_timer_delayed = true, onset = 3000, pause = 5000,
  },
  ["that has held up the release of the row"] = {
    condition = "locked", call = "repetition", call_at = 202000, wait = 60,
  },
  ["that a lookup has found just before its end"] = {
    condition = "unreadable", call = "plain", call_at = 202000, wait = 60,
  },
  ["during which a shorter key begins a period"] = {
    condition = "failing", call = "short_key", call_at = 95000, wait = 4000, sleep_after = 1000000000,
  },
}

describe("with PostgreSQL, a key", function()
  after_each(folders.remove)

  it("outlasts each fault of its row that a call has met, and expires later", function()
    local met = 0
    for seed = first_seed, first_seed + SEEDS - 1 do
      if check(draw_history(seed)) then met = met + 1 end
    end
    assert.is_true(met >= SEEDS // 2, met)
  end)

  for title, rare in pairs(RARE_HISTORIES) do
    it("outlasts a fault " .. title, function()
      local history = { seed = first_seed, nodes = 1, is_actor = true, sleep_after = 1000, onset = 500, pause = 0 }
      for name, value in pairs(rare) do history[name] = value end
      assert.is_true(check(history))
    end)
  end
end)
