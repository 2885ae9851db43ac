-- A rolling upgrade of a hub in PostgreSQL from the previous release, under keyed calls whose callbacks have journals, casts
-- and timers. Nothing is lost or doubled, and the old nodes of another hub keep working. `make mixed` runs this.
--
--   eval "$(make env)"; lua5.4 spec/app/upgrade/upgrade_postgres.lua OTHER_TREE
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"
local os_process = require "spec.support.os_process"
local servers = require "spec.support.servers"

local tree = assert(arg[1], "which other tree?")
local OLD = {
  LUA_PATH = (("@/lua/?.lua;@/lua/?/init.lua;./?.lua;;"):gsub("@", tree)), LUA_CPATH = tree .. "/build/release/?.so;;",
}
local WAIT_MS, CALLERS = 60000, 8

local START = [[
  local gen_server, account = phub.gen_server, {}
  function spec(id) return { id = id, start = { "account", "start" }, durable = true, exactly_once = true } end
  function account.start() return gen_server.start_link(account) end
  function account.init() return { calls = 0, casts = 0, timers = 0 } end
  function account.handle_call(state, request)
    if request == "get" then return state end
    state.calls = state.calls + 1
    if request ~= "count" then
      assert(phub.call("h", spec(request), "count") == state.calls)
      gen_server.step("work", function() phub.process.sleep(20) end)
      assert(phub.cast("h", spec(request), true))
      gen_server.timer("t" .. state.calls, 500)
    end
    return state.calls
  end
  function account.handle_cast(state) state.casts = state.casts + 1 end
  function account.handle_info(state) state.timers = state.timers + 1 end
  package.loaded.account = account
  local hub, err = phub.start_link(...)
  return hub and "ok" or err.code ]]

local LOAD = [[
  running, counts = ...
  for i = 1, running do
    counts[i] = counts[i] or 0
    phub.process.spawn(function()
      repeat
        local n = phub.call("h", spec("a" .. i), "b" .. i, { key = "k" .. counts[i], timeout = 5000 })
        assert(not n or n == counts[i] + 1, n)
        counts[i] = n or counts[i]
      until n and stops
      phub.process.undisturbed(function() running = running - 1 end)
    end)
  end ]]

local CHECK = [[
  assert(running == 0)
  for i, n in ipairs(counts) do
    local a, b = phub.call("h", "a" .. i, "get"), phub.call("h", "b" .. i, "get")
    assert(a.calls == n and a.timers == n and b.calls == n and b.casts == n, i)
    assert(phub.call("h", "a" .. i, "b" .. i, { key = "k0" }) == 1)
  end
  return true ]]

local server, c = servers.postgres(), cluster.start(0, { hub = false })

local function boot(env, config)
  local node = c:add { env = env }
  config = config or {}
  config.hub_id, config.storage = config.hub_id or "h", server.url
  assert(node:eval_within(WAIT_MS, START, config) == "ok")
  return node
end

local function upgrade()
  local client = boot(OLD, { runs_children = false })
  local old, neighbour = { boot(OLD), boot(OLD), boot(OLD) }, boot(OLD, { hub_id = "other" })
  local function await_progress()
    for caller, count in ipairs(client:eval "return counts") do
      eventually(function() return client:eval "return counts"[caller] >= count + 5 end, WAIT_MS)
    end
  end
  client:eval(LOAD, CALLERS, {})
  await_progress()
  local first = boot()
  await_progress()
  first:kill() -- old nodes close a new node's session
  old[4] = boot(OLD)
  for i, node in ipairs(old) do
    boot()
    await_progress()
    if i % 2 == 0 then node:kill() else node:stop(WAIT_MS) end
  end
  await_progress()
  client:eval "stops = true"
  eventually(function() return client:eval(CHECK) end, WAIT_MS)

  local counts = client:eval "return counts"
  client:stop(WAIT_MS)
  client = boot(nil, { runs_children = false })
  client:eval(LOAD, CALLERS, counts)
  await_progress()
  assert(neighbour:eval [[ return phub.call("other", spec "a", "count") ]] == 1)
  client:eval "stops = true"
  eventually(function() return client:eval(CHECK) end, WAIT_MS)
  c:leave()
end

local ok, err = xpcall(upgrade, debug.traceback)
for _, node in ipairs(c:live()) do node:kill() end
for _, node in ipairs(ok and {} or c) do io.stderr:write(node.name, ":\n", node.process.errors:sub(1, 2000), "\n") end
server:stop()
os_process.finish()
assert(ok, err)
print("ok", "a rolling upgrade of a hub in PostgreSQL loses nothing")
