-- extra: a random suite
-- Random histories of events and presence on three nodes and an observer, with crashes, pauses, partitions, deploys, and
-- deletes and re-creations. Users watch through all four nodes. A barred user stays barred for the actor's life.
--
-- PHUB_SPEC_SEEDS=n: the number of runs with each storage.
local actor = require "phub.actor"
local folders = require "spec.support.folders"
local hidden_actors = require "spec.app.support.hidden_actors"
local phub = require "phub"
local testing = require "phub.testing"

local SEEDS = tonumber(os.getenv "PHUB_SPEC_SEEDS") or os.getenv "PHUB_SPEC_FULL" and 20 or 2
local NAMES, USERS = { "a", "b" }, { "ann", "bob", "cid", "dan", "eve" }
local FAULTS, FRONT, PATIENCE_MS = 8, 4, 900000

local function serve(storage)
  dofile "spec/app/support/tables.lua"
  local number = tonumber(phub.node.self():match "%d+")
  local own = number ~= FRONT and storage .. "/" .. number or nil
  actor.start { cluster_size = 3, runs_children = number ~= FRONT,
    storage = storage:find "^postgresql:" and storage or own }
end

-- ---- The senders, on the observer

local function drive(name)
  local number = 0
  local function call(method, ...)
    number = number + 1
    local ref = actor "table"(name, { key = "k" .. number, timeout = PATIENCE_MS })
    local result, err = ref[method](ref, ...)
    if result ~= true then error(err or result, 0) end
  end
  call("open", 0)
  repeat
    local choice = math.random(100)
    if choice <= 2 then
      call "close"
      phub.process.sleep(math.random(0, 1) * math.random(500))
      call("open", number)
    end
    call("say", choice > 97 and USERS[math.random(#USERS)] or nil)
    phub.process.sleep(choice == 50 and 8000 or math.random(0, 1) * math.random(300))
  until _G.must_stop
end

local function start_senders()
  _G.results = {}
  for i, name in ipairs(NAMES) do
    phub.process.spawn(function() _G.results[i] = select(2, pcall(drive, name)) or "ok" end)
  end
end

-- ---- The watchers

-- `client.next` is the number of the first event that has neither come nor been reported as missed.
local function judge(client, message)
  local function check(holds, text)
    if not holds then error(("%s at %s: %s"):format(client.user, client.node.name, text)) end
  end
  local view, data = client.view, message.data
  if message.event then
    check(not data.barred[client.user], "has got an event after being barred")
    check(view and view.life == data.life and view.said >= data.n, "has got an event before its view")
    check(client.has_missed or data.n <= client.next, ("has silently lost event %d"):format(client.next))
    check(client.has_missed or data.n > client.last, "has got an event twice, or out of order")
    check(client.has_missed or client.last == 0 or data.n == client.last + 1, "has silently lost an early event")
    client.next, client.last, client.has_missed = math.max(client.next, data.n + 1), data.n, false
  elseif message.missed then
    client.has_missed = true
  else
    if message.view and message.view.life ~= (view and view.life) then
      client.next, client.last = client.has_begun and 1 or message.view.said + 1, 0
    end
    client.view, client.has_begun = message.view, true
  end
end

local function listen(clients, paused)
  for i = #clients, 1, -1 do
    local client = clients[i]
    for _, message in ipairs(client.node ~= paused and client.watch:take() or {}) do judge(client, message) end
    if not client.watch.is_open then table.remove(clients, i) end
  end
end

-- Lets time pass, in which users come and go at all nodes but one.
local function live(cluster, clients, ms, absent)
  local deadline = cluster:now() + ms
  repeat
    local node, leaving = cluster[math.random(FRONT)], clients[math.random(16)]
    if leaving and leaving.node ~= absent then
      leaving.watch:close()
    elseif not leaving and node ~= absent then
      local name, user = NAMES[math.random(#NAMES)], USERS[math.random(#USERS)]
      local watch = assert(node:watch { actor = "table/" .. name, user = user })
      clients[#clients + 1] = { node = node, name = name, user = user, watch = watch }
    end
    cluster:sleep(math.random(1000))
    listen(clients, absent)
  until cluster:now() >= deadline
end

local function make_fault(cluster, clients)
  local number, kind, ms = math.random(3), math.random(4), 30000 ^ math.random()
  local node = cluster[number]
  listen(clients)
  if kind == 1 then
    cluster:cut({ number }, { number % 3 + 1, (number + 1) % 3 + 1, FRONT, math.random(2) == 1 and "database" or nil })
    live(cluster, clients, ms)
    return cluster:heal()
  end
  node[({ "pause", "kill", "stop" })[kind - 1]](node)
  live(cluster, clients, ms, node)
  if kind == 2 then node:resume() else node:start() end
end

local function check_end(cluster, clients)
  for _, name in ipairs(NAMES) do
    local state, present = cluster[FRONT]:run(function() return actor "table"(name):get() end), {}
    for _, client in ipairs(clients) do
      if client.name == name and not state.barred[client.user] then
        present[client.user] = true
        assert.same({ life = state.life, said = state.said }, client.view)
        assert(client.has_missed or client.next == state.said + 1, "the last events were lost silently")
      end
    end
    assert.is_nil(state.wrong)
    assert.same(present, state.present)
  end
end

local function run(seed, storage)
  math.randomseed(seed)
  local cluster <close> = testing.cluster { nodes = FRONT, rehearse = true, timeout = PATIENCE_MS,
    node = { heartbeat_timeout = 2000 }, setup = function() serve(storage) end }
  local clients = {}
  cluster[FRONT]:run(start_senders)
  for _ = 1, FAULTS do
    cluster:slow(1, math.random(2, 100))
    live(cluster, clients, math.random(8000))
    make_fault(cluster, clients)
  end
  cluster[FRONT]:run(function() _G.must_stop = true end)
  cluster:sleep(150000)
  assert.same({ "ok", "ok" }, cluster[FRONT]:run(function() return _G.results end))
  listen(clients)
  check_end(cluster, clients)
  for _, client in ipairs(clients) do client.watch:close() end
  cluster:sleep(60000)
  check_end(cluster, {})
  for number = 1, 3 do assert.equal("", table.concat(cluster[number]:run(hidden_actors.describe), "\n")) end
  assert.is_nil(cluster:log():match "[^\n]*is suspended[^\n]*")
end

local STORAGES = { directories = folders.new, PostgreSQL = function() return "postgresql://simulated" end }

describe("under random faults", function()
  after_each(folders.remove)

  for name, new_storage in pairs(STORAGES) do
    it("events follow the views, gaps are reported, and presence ends right, with " .. name, function()
      testing.seeds(SEEDS, function(seed) run(seed, new_storage()) end)
    end)
  end
end)
