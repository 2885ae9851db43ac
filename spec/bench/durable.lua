-- Calls to durable children with a state of a kilobyte, on one node of three: beside the same calls to plain ones, and
-- with a storage beside those without one, or beside what the disk syncs.
local uv = require "luv"
local folders = require "spec.support.folders"
local tally = require "spec.support.tally"
local measure = require "spec.bench.measure"

local CHILDREN, CALLERS = 900, 200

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
    local limit = sync == "interval" and { what = "the same without a storage", value = in_memory[callers] } or
      { what = "syncs of the disk by one writer, times the callers", value = syncs(b.seconds) * callers }
    b:row { key = ("durable_%s_%d"):format(sync, callers), nodes = 3, n = CHILDREN, unit = "/s", limit = limit,
      what = ("... with sync = %s, %s"):format(sync, callers_text(callers)),
      value = b:on(c[1], "durable.rate", callers, b.seconds, true) }
  end
  c:stop()
  folders.remove()
end

return function(b)
  local c, in_memory = b:cluster(3), {}
  for _, keeps in ipairs { false, true } do b:on(c[1], "durable.start", CHILDREN, keeps) end
  for _, callers in ipairs { 1, CALLERS } do
    local plain = b:on(c[1], "durable.rate", callers, b.seconds, false)
    in_memory[callers] = b:on(c[1], "durable.rate", callers, b.seconds, true)
    b:row { key = "durable_" .. callers, nodes = 3, n = CHILDREN, unit = "/s", value = in_memory[callers],
      what = "calls of durable children, " .. callers_text(callers),
      limit = { what = "the same of plain children", value = plain } }
  end
  c:stop()
  for _, sync in ipairs { "interval", "always" } do with_storage(b, sync, in_memory) end
end
