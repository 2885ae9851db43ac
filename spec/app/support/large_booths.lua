-- Three real nodes with actors whose replies are enough for standing caches.
local eventually = require "spec.support.eventually"

local booths = { WAIT_MS = 60000, BYTES = 4 << 20 } -- the least that one has sealed

local REPLIES, PADDING = 90, 60000

local START = [[
  tickets = require "spec.app.support.tickets"
  tickets.start { cluster_size = 3, storage = ... } ]]

local SELL = [[
  local name, count, padding = ...
  for i = 1, count do
    local reply = tickets.sell(name, "k" .. i, { padding = padding })
    assert(reply:match "^<.->" == ("<k%d is ticket %d>"):format(i, i), reply:sub(1, 50))
  end ]]

---@param options? table  of cluster:add
function booths.boot(cluster, storage, options)
  local node = cluster:add(options or {})
  node.storage = storage
  node:eval_within(booths.WAIT_MS, START, storage)
  return node
end

--- Repeats the keys of earlier rounds, whose replies must be the same.
function booths.sell(node, name, round) node:eval_within(booths.WAIT_MS, SELL, name, REPLIES * round, PADDING) end

function booths.cached_bytes(node) return node:eval 'return require "phub.core".hub_caches "actors".bytes' end

--- Returns a node that has a cache.
function booths.await_cache(nodes)
  local holder
  eventually(function()
    for _, node in ipairs(nodes) do holder = booths.cached_bytes(node) > booths.BYTES and node or holder end
    return holder ~= nil
  end, booths.WAIT_MS)
  return holder
end

return booths
