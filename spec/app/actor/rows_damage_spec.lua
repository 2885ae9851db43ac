-- skip: thread valgrind (real nodes)
-- A sleeper whose rows or keys are damaged on a node's disk.
local actor = require "phub.actor"
local core = require "phub.core"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"
local os_process = require "spec.support.os_process"
local phub = require "phub"
local testing = require "phub.testing"

local PART = "(SELECT min(p.number) FROM parts p JOIN children c ON c.number = child " ..
  "WHERE CAST(id AS TEXT) = 'shelf:a')"
local DAMAGE = {
  missing = "DELETE FROM parts WHERE number = " .. PART,
  altered = "UPDATE parts SET bundle = zeroblob(length(bundle)) WHERE number = " .. PART,
}

local function damage(folder, statement)
  assert.equal(0, os_process.sh(("LD_PRELOAD= sqlite3 %s/hub.db %q"):format(folder, statement)).code)
end

describe("a sleeper on a single node", function()
  after_each(gateway.finish)

  for kind, statement in pairs(DAMAGE) do
    it(("does not wake with %s records, which the node's start has not read"):format(kind), function()
      local folder = folders.new()
      local node = gateway.serve("spec/app/support/shelves.lua", { secret = gateway.SECRET, storage = folder,
        within = { "env", "SHELF_SLEEP_AFTER=1000" } }):await_ready()
      local function fill(name)
        return node:post(("/shelf/%s/fill"):format(name), { name = "log", count = 100, bytes = 50 },
          { ["Idempotency-Key"] = "first" })
      end
      for _, name in ipairs { "a", "b" } do assert.equal(100, (select(2, fill(name)))) end
      -- They may fall asleep in either order, and a start reads all records of an actor that was awake.
      for _, id in ipairs { "shelf:a", "shelf:b" } do
        eventually(function()
          local why = gateway.phub({ "why", id }, { env = { PHUB_NODE = node.name } })
          why:wait(gateway.MS)
          return why.out:find "is asleep on"
        end, gateway.MS)
      end
      node.process:signal "term"
      assert.equal(143, node.process:wait(gateway.MS).code)
      damage(folder, statement)

      node:start():await_ready()
      assert.equal(100, (select(2, fill "b")))
      assert.same({ count = 100, bytes = 5000 }, (select(2, node:post("/shelf/b/sum", { name = "log" }))))
      assert.is_true(fill "a" >= 500)
      node.process:expect_error("shelf:a cannot be read from the storage: .*damaged", gateway.MS)
    end)
  end
end)

describe("the export of a backup or import", function()
  after_each(folders.remove)

  local function store_sleeper(root)
    local c <close> = testing.cluster { nodes = 2, setup = function()
      local Shelf = actor("shelf", { rows = { log = {} }, sleep_after = 1000 })
      function Shelf.fill()
        for _ = 1, 100 do actor.rows "log":append(("x"):rep(50) .. "row") end
      end
      actor.start { cluster_size = 2, storage = root .. "/" .. phub.node.self():match "%d+" }
    end }
    c[1]:run(function()
      _G.assert(actor "shelf" "a":fill())
      phub.process.sleep(10000)
    end)
  end

  local function count_rows(root)
    local parts = {}
    local hub, err = core.storage_export(function(entries)
      parts[#parts + 1] = entries
      return true
    end, root .. "/1", root .. "/2")
    if not hub then return nil, err end
    return (select(2, table.concat(parts):gsub("xrow", "")))
  end

  for first = 1, 2 do
    it(("takes a sleeper that is damaged on node %d from the other replica"):format(first), function()
      local root = folders.new()
      store_sleeper(root)
      damage(root .. "/" .. first, DAMAGE.missing)
      assert.same({ 100 }, { count_rows(root) })

      damage(root .. "/" .. 3 - first, DAMAGE.altered)
      local _, err = count_rows(root)
      assert.equal("storage_damaged", err.code)
      assert.matches("child shelf:a has damaged records", err.message)
    end)
  end
end)
