-- The stored samples of a directory that have keys.
local phub = require "phub"
local folders = require "spec.support.folders"
local inside = require "spec.support.inside"
local os_process = require "spec.support.os_process"

-- The name in the stored child specs of version 3.
package.preload["spec.support.storage-once"] = function() return require "spec.app.samples.storage-once" end

local DATABASE = "/hub.db"
local SEED = require "spec.support.seed"

local function counter(id) return { id = id, start = { "spec.support.counter", "start" }, durable = true } end

local function ids(hub)
  local list = {}
  for id in pairs(hub:process_list()) do list[#list + 1] = id end
  table.sort(list)
  return list
end

describe("a storage", function()
  local path, hub
  before_each(function()
    path = folders.new()
    math.randomseed(SEED)
  end)
  after_each(function()
    phub.run(function() return phub.is_alive "h" and assert(phub.stop "h") end)
    os_process.finish()
    folders.remove()
  end)

  local function open(storage, more)
    local config = more or {}
    config.hub_id, config.storage = "h", storage or path
    local err
    hub, err = phub.start_link(config)
    return hub, err
  end

  -- The children of version 2, and a wallet with large metadata, 40 keys of deposits and the key of a long error.
  it("of version 3 opens, whole", inside(function()
    assert(open(folders.copy "spec/samples/storage-3", { child_specs = { counter "stopped" } }))
    assert.equal(6, hub:call("counter", "add"))
    assert.equal(5, hub:call("keeper", "add"))
    assert.is_number(hub:call("alarm", { "later" }))
    assert.same({ "alarm", "counter", "keeper", "plain", "static", "wallet" }, ids(hub))
    assert.equal(1000, #select(3, hub:child_lookup("wallet", { with_metadata = true })).text)
    for i = 1, 40 do assert.equal(i, hub:call("wallet", 1, { key = "deposit " .. i })) end
    assert.equal("key_reused", select(2, hub:call("wallet", 1, { key = "bad" })).code)
  end))

  local function select_from(folder, query)
    local result, out, errors = os_process.sh(("LD_PRELOAD= sqlite3 -cmd '.timeout 60000' %s %q")
      :format(folder .. DATABASE, query))
    assert(result.code == 0, errors)
    return tonumber(out)
  end

  it("of version 3 is converted while its hub is idle, and keeps its keys", inside(function()
    local folder = folders.copy "spec/samples/storage-3"
    local config = { child_specs = { counter "stopped" } }
    assert.equal(3, select_from(folder, "PRAGMA user_version"))
    assert(open(folder, config))
    inside.soon(function() return select_from(folder, "PRAGMA user_version") == 4 end)
    assert(phub.stop(hub))
    assert(open(folder, config))
    assert.equal(6, hub:call("counter", "add"))
    for i = 1, 40 do assert.equal(i, hub:call("wallet", 1, { key = "deposit " .. i })) end
  end))
end)
