-- Calls to durable children with a state of a kilobyte in PostgreSQL, beside the same batches from a loop that does nothing
-- but wait for libpq. And how long calls fail after a node is killed.
local core = require "phub.core"
local measure = require "spec.bench.measure"
local servers = require "spec.support.servers"

local CHILDREN, CALLERS = 200, 200
local WRITE, CREATE, CLAIM, SAVE = 1, 1, 4, 6 -- see core/hub/database.h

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
  server:stop()
end
