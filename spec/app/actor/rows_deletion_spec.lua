-- The rows of a deleted actor are removed over many commits, and never reach the next actor of that name.
local actor = require "phub.actor"
local core = require "phub.app.core"
local folders = require "spec.support.folders"
local phub = require "phub"
local testing = require "phub.testing"

local ROWS = 9500
local STORAGES = { directories = folders.new, PostgreSQL = function() return "postgresql://simulated" end }

local function serve(storage)
  local Box = actor("box", { rows = { items = {} } })
  function Box.fill() for _ = 1, ROWS do actor.rows "items":append(true) end end
  function Box.locate() return phub.node.self() end
  function Box.close() actor.delete() end
  function Box.count_records() return #core.once_row_names(core.self()) end
  if not storage:find "^postgresql:" then storage = storage .. "/" .. phub.node.self() end
  actor.start { cluster_size = 3, storage = storage }
end

local function call(method, key)
  local box = actor "box"("b", { key = key, timeout = 60000 })
  return _G.assert(box[method](box))
end

local function stop() return _G.assert(_G.assert(phub.stop_child("actors", "box:b", { awaitable = true })):await()) end

-- On the actor's node, like the next function.
local function count_left() return #core.once_row_names(_G.assert(phub.get_pid("actors", "box:b"))) end

-- Deletes the actor, and returns while its rows are being removed.
local function begin_deletion()
  call("close", "close")
  _G.assert(count_left() > 0, "all rows were removed at once")
end

for name, new_storage in pairs(STORAGES) do
  describe("the rows of a deleted actor with " .. name, function()
    after_each(folders.remove)

    -- Returns the cluster, the actor's node and another one. A key keeps the register after the deletion.
    local function start(key)
      local storage = new_storage()
      local cluster = testing.cluster { nodes = 3, timeout = 600000, setup = function() serve(storage) end }
      cluster:slow(5, 10)
      cluster[1]:run(call, "fill", key)
      local number = tonumber(cluster[1]:run(call, "locate"):match "%d+")
      return cluster, cluster[number], cluster[number % 3 + 1]
    end

    it("are removed in several commits, without a further message", function()
      local cluster <close>, owner = start "fill"
      owner:run(begin_deletion)
      cluster:sleep(5000)
      assert.equal(0, owner:run(count_left))
    end)

    it("are gone for a call that comes during the removal", function()
      local _ <close>, owner = start "fill"
      owner:run(begin_deletion)
      assert.equal(0, owner:run(call, "count_records"))
    end)

    for _, fault in ipairs { "kill", "stop" } do
      it(("are gone after a %s of the node during the removal"):format(fault), function()
        local _ <close>, owner, other = start "fill"
        owner:run(begin_deletion)
        owner[fault](owner)
        assert.equal(0, other:run(call, "count_records", "count"))
      end)
    end

    it("are gone if no key keeps the register", function()
      local _ <close>, owner = start()
      owner:run(call, "close")
      assert.equal(0, owner:run(call, "count_records"))
    end)

    it("are gone after stop_child", function()
      local _ <close>, owner = start "fill"
      owner:run(stop)
      assert.equal(0, owner:run(call, "count_records"))
    end)
  end)
end
