-- Calls to durable children with a state of a kilobyte, on one node of three: beside the same calls to plain ones and
-- beside Redis, and with a storage beside those without one, or beside what the disk syncs.
local uv = require "luv"
local folders = require "spec.support.folders"
local tally = require "spec.support.tally"
local measure = require "spec.bench.measure"
local redis = require "spec.bench.redis"

local CHILDREN, CALLERS = 900, 200
local TURNS, LEAST = 5, 0.6

local function callers_text(n) return ("%d caller%s"):format(n, n == 1 and "" or "s") end

local function syncs(seconds)
  local fd, page = assert(uv.fs_open(folders.new() .. "/file", "w", tonumber("600", 8))), ("x"):rep(4096)
  local rate = measure.rate(seconds, 1, function() assert(uv.fs_write(fd, page) and uv.fs_fdatasync(fd)) end)
  uv.fs_close(fd)
  return rate
end

local function with_storage(b, sync, in_memory)
  local c = b:cluster(0)
  for _ = 1, 3 do
    c:add { hub = ("{ hub_id = 'h', storage = { path = %q, sync = %q } }"):format(folders.new(), sync) }
  end
  tally.hubs(c)
  b:on(c[1], "durable.start", CHILDREN, true)
  for _, callers in ipairs { 1, CALLERS } do
    local limit = sync == "interval" and { what = "without a storage", value = in_memory[callers] } or
      { what = "disk syncs times callers", value = syncs(b.seconds) * callers }
    b:row { key = ("durable_%s_%d"):format(sync, callers), nodes = 3, n = CHILDREN, unit = "/s", limit = limit,
      what = ("... with sync = %s, %s"):format(sync, callers_text(callers)),
      value = b:on(c[1], "durable.rate", callers, b.seconds, true) }
  end
  c:stop()
  folders.remove()
end

local function without_storage(b, c)
  local in_memory = {}
  local pair <close> = redis.start(CALLERS)
  for _, callers in ipairs { 1, CALLERS } do
    local seconds = b.seconds / 2
    local plain, durable, separate, pipelined = measure.in_turns(TURNS,
      function() return b:on(c[1], "durable.rate", callers, seconds, false) end,
      function() return b:on(c[1], "durable.rate", callers, seconds, true) end,
      function() return pair:rate(callers, callers, seconds) end,
      function() return pair:rate(callers, 1, seconds) end)
    in_memory[callers] = durable
    local row = b:row { key = "durable_" .. callers, nodes = 3, n = CHILDREN, unit = "/s", value = durable,
      what = "calls of durable children, " .. callers_text(callers),
      limit = { what = "plain children", value = plain } }
    b:row { key = "durable_redis_" .. callers, nodes = 3, n = CHILDREN, unit = "/s", value = durable,
      what = "... beside Redis with WAIT", limit = { what = "a connection each", value = separate } }
    if callers == CALLERS then
      b:row { key = "durable_redis_pipeline", nodes = 3, n = CHILDREN, unit = "/s", value = durable,
        what = "... beside Redis with WAIT", limit = { what = "one pipeline", value = pipelined } }
      b.report:check_ratio(row, LEAST)
    end
  end
  return in_memory
end

return function(b)
  local c = b:cluster(3)
  for _, keeps in ipairs { false, true } do b:on(c[1], "durable.start", CHILDREN, keeps) end
  local in_memory = without_storage(b, c)
  c:stop()
  for _, sync in ipairs { "interval", "always" } do with_storage(b, sync, in_memory) end
end
