-- Stale rows leave a directory in several small transactions.
-- quick: erasure
local actor = require "phub.actor"
local folders = require "spec.support.folders"
local os_process = require "spec.support.os_process"
local phub = require "phub"
local testing = require "phub.testing"

local MEGABYTES = 4 -- a child with more than 4 MiB keeps its caches
local SETTLE_MS = 15000
local CACHE_EXPIRY_MS = 150000

local function serve(root)
  local Box = actor("box", { rows = { items = {} }, sleep_after = 1000 })
  function Box.fill()
    for i = 1, 200 do actor.rows "items":append(("x"):rep(10):rep(i % 2 == 0 and 1000 or 1)) end
  end
  function Box.count() return actor.rows "items":count() end
  function Box.locate() return tonumber(phub.node.self():match "%d+") end
  actor.start { cluster_size = 3, storage = root .. "/" .. phub.node.self():match "%d+" }
end

local function call(name, method)
  local box = actor "box"(name)
  return _G.assert(box[method](box))
end

local function stop(id) return _G.assert(_G.assert(phub.stop_child("actors", id, { awaitable = true })):await()) end

local function query(folder, statement)
  local result, out = os_process.sh(("LD_PRELOAD= sqlite3 %s/hub.db %q"):format(folder, statement))
  assert.equal(0, result.code)
  return tonumber(out)
end

describe("the stale rows of a returning node", function()
  local root

  local function count_writes(number) return query(root .. "/" .. number, "SELECT writes FROM storage") end

  local function count_megabytes(number)
    return query(root .. "/" .. number, "SELECT total(length(bundle)) FROM parts") // 1e6
  end

  -- Returns a cluster with one large sleeper, and the number of its node.
  local function start()
    local folder = folders.new()
    local cluster = testing.cluster { nodes = 3, setup = function() serve(folder) end }
    root = folder
    for _ = 1, MEGABYTES do cluster[1]:run(call, "b", "fill") end
    local owner = cluster[1]:run(call, "b", "locate")
    cluster:sleep(SETTLE_MS)
    return cluster, owner
  end

  after_each(folders.remove)

  it("are deleted in several writes", function()
    local cluster <close>, owner = start()
    local replica = owner % 3 + 1
    if count_megabytes(replica) == 0 then replica = replica % 3 + 1 end
    cluster[replica]:kill()
    cluster:sleep(SETTLE_MS)
    cluster[replica]:start()
    cluster:sleep(SETTLE_MS)
    local writes = count_writes(replica)
    assert.equal(MEGABYTES, count_megabytes(replica))
    cluster:sleep(CACHE_EXPIRY_MS)
    assert.equal(0, count_megabytes(replica))
    assert.is_true(count_writes(replica) - writes >= MEGABYTES)
  end)

  it("are deleted without those of the next actor of that name", function()
    local cluster <close>, number = start()
    local owner, other = cluster[number], cluster[number % 3 + 1]
    owner:kill()
    cluster:sleep(SETTLE_MS)
    other:run(stop, "box:b")
    other:run(call, "b", "fill")
    owner:start()
    cluster:sleep(CACHE_EXPIRY_MS)
    assert.equal(1, count_megabytes(number))
    owner:kill()
    owner:start()
    assert.equal(200, owner:run(call, "b", "count"))
    assert.is_nil(cluster:log():find "damaged")
  end)
end)
