-- Nodes of both releases create and wake the same actors in PostgreSQL at once.
-- No write is lost or doubled, and every row is released. `make mixed` runs this.
--
--   eval "$(make env)"; lua5.4 spec/app/upgrade/upgrade_wakes.lua OTHER_TREE
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"
local os_process = require "spec.support.os_process"
local servers = require "spec.support.servers"

local tree = assert(arg[1], "which other tree?")
local OLD = {
  LUA_PATH = (("@/lua/?.lua;@/lua/?/init.lua;./?.lua;;"):gsub("@", tree)), LUA_CPATH = tree .. "/build/release/?.so;;",
}
local WAIT_MS, ACTORS, ROUNDS = 60000, 60, 3

local START = [[
  Counter = phub.actor("counter", { state = { n = 0 }, sleep_after = 1000 })
  function Counter:add()
    self.n = self.n + 1
    return self.n
  end
  phub.actor.start { storage = ..., cluster_size = 1 } ]]

-- Each node calls the shared actors, and some that no other node calls.
local ADD = [[
  local count, round = ...
  local results = {}
  for i = 1, count do
    results[i] = assert(Counter("shared" .. i, { timeout = 60000 }):add())
    assert(Counter(phub.node.self():match "^[^@]+" .. i, { timeout = 60000 }):add() == round)
  end
  return results ]]

local server, c = servers.postgres(), cluster.start(0, { hub = false })

local function boot(env) c:add { env = env }:eval_within(WAIT_MS, START, server.url) end

local function call_all(round)
  local pending, seen = {}, {}
  for i, node in ipairs(c) do pending[i] = node:send(ADD, ACTORS, round) end
  for _, results in ipairs(pending) do
    for actor, n in ipairs(results(WAIT_MS)) do
      local key = actor .. " " .. n
      assert(not seen[key] and n > (round - 1) * #c and n <= round * #c, key)
      seen[key] = true
    end
  end
end

local function play()
  for _ = 1, 2 do boot(OLD) end
  for _ = 1, 2 do boot() end
  for _, node in ipairs(c) do
    eventually(function() return node:eval "return #phub.nodes('actors', { include_local = true })" == #c end, WAIT_MS)
  end
  local asleep = "select count(*) from phub.child where id like 'counter:%' and owner = 0 and state is not null"
  for round = 1, ROUNDS do
    call_all(round)
    eventually(function() return tonumber(server:sql(asleep)) == ACTORS * (#c + 1), server:sql(asleep) end, WAIT_MS)
  end
  c:leave()
end

local ok, err = xpcall(play, debug.traceback)
for _, node in ipairs(c:live()) do node:kill() end
for _, node in ipairs(ok and {} or c) do io.stderr:write(node.name, ":\n", node.process.errors:sub(1, 2000), "\n") end
server:stop()
os_process.finish()
assert(ok, err)
print("ok", "both releases wake and create actors together")
