-- Calls to durable children with a state of a kilobyte in PostgreSQL, beside the same batches from a loop that does nothing
-- but wait for libpq. And how long calls fail after a node is killed, what orders cost the server, and `phub import`.
local core = require "phub.core"
local folders = require "spec.support.folders"
local measure = require "spec.bench.measure"
local os_process = require "spec.support.os_process"
local servers = require "spec.support.servers"

local CHILDREN, CALLERS, ORDERS, IMPORT_MS = 200, 200, 2000, 1200000
local WRITE, CREATE, CLAIM, SAVE = 1, 1, 4, 6 -- see core/hub/host/database.h

local function pack(...)
  local parts = {}
  for i, value in ipairs { ... } do parts[i] = core.to_bytes(value) end
  return table.concat(parts)
end

local function operations(kind, count, bytes)
  local parts = {}
  for i = 1, count do parts[i] = pack(kind, "child " .. i, 0, 0, bytes, "") end
  return table.concat(parts)
end

local function plain_rate(url, size, seconds)
  local db <close> = assert(core.database_connect(url))
  local batch = -1
  local function write(ops)
    batch = batch + 1
    assert(#assert(db:exchange(pack(WRITE, size, batch, "", 0) .. ops)) > 1)
  end
  assert(db:attach("plain " .. size))
  for _, ops in ipairs { "", operations(CREATE, size, "spec"), operations(CLAIM, size, "") } do write(ops) end
  local saves = operations(SAVE, size, ("x"):rep(1024))
  return measure.rate(seconds, size, function() write(saves) end)
end

local CALL_ALL = [[
  local hosted = ...
  for id in pairs(hosted) do
    while not phub.call("h", id, 1, 60000) do end
  end ]]

local function takeover(b, hub)
  local c = b:cluster(3, { hub = hub })
  local hosted = c[3]:eval [[
    local ids = {}
    for id in pairs(phub.process_list "h") do assert(phub.call("h", id, 1, 60000)) end
    for id in pairs(phub.process_list("h", "local")) do ids[id] = true end
    return ids ]]
  local began = measure.now()
  c[3]:kill()
  c[1]:eval_within(60000, CALL_ALL, hosted)
  b:row { key = "postgres_takeover", nodes = 3, n = CHILDREN, unit = "s", value = measure.now() - began,
    what = "... from kill -9 of a node until all its children have answered" }
  c:leave()
end

-- The CPU time of the hub's backend for an order, before and after the first ANALYZE.
local function orders(b, server)
  local c = b:cluster(1, { hub = ("{ hub_id = 'h', storage = %q }"):format(server:create "orders") })
  local pid = server:sql "select pid from pg_stat_activity where datname = 'orders' order by backend_start limit 1"
  local function cpu() return folders.read(("/proc/%s/schedstat"):format(pid)):match "%d+" / 1e9 end
  local function cost()
    local before = cpu()
    b:on(c[1], "once.place", CALLERS, ORDERS)
    return (cpu() - before) / ORDERS
  end
  cost()
  local new = cost()
  server:sql("analyze", "orders")
  b:row { key = "postgres_order", nodes = 1, unit = "s", what = "the server's CPU time for an order in a new database",
    value = new, limit = { what = "in an analysed one", value = cost() } }
  c:leave()
end

local function import(b, server)
  local folder, url, n = folders.new(), server:create "imported", b.largest
  local c = b:cluster(1, { hub = ("{ hub_id = 'h', storage = %q }"):format(folder) })
  b:on(c[1], "sleep.open", n)
  c[1]:stop(IMPORT_MS)
  local began = measure.now()
  local command = os_process.script("lua/bin/phub", { args = { "import", folder, url } })
  assert(command:wait(IMPORT_MS).code == 0, command.errors)
  b:row { key = "postgres_import", nodes = 1, n = n, unit = "s", what = "phub import", value = measure.now() - began }
end

-- A revision without this feature would take the URL for the name of a directory.
local function assert_supported(b)
  local c = b:cluster(1)
  local is_supported = c[1]:eval [[ return require "phub.core".database_connect ~= nil ]]
  c:stop()
  assert(is_supported, "PostgreSQL is not available as a storage")
end

return function(b)
  assert_supported(b)
  local server = servers.postgres { settings = { fsync = "on" } }
  local hub = ("{ hub_id = 'h', storage = %q }"):format(server.url)
  local c = b:cluster(1, { hub = hub })
  b:on(c[1], "durable.start", CHILDREN, true)
  for _, callers in ipairs { 1, CALLERS } do
    b:row { key = "postgres_" .. callers, nodes = 1, n = CHILDREN, unit = "/s",
      what = ("calls of durable children in PostgreSQL, %d caller%s"):format(callers, callers == 1 and "" or "s"),
      limit = { what = "the same batches through libpq alone", value = plain_rate(server.url, callers, b.seconds) },
      value = b:on(c[1], "durable.rate", callers, b.seconds, true) }
  end
  c:leave()
  takeover(b, hub)
  orders(b, server)
  import(b, server)
  server:stop()
end
