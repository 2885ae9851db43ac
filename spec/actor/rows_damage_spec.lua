-- skip: thread valgrind (real nodes)
-- A sleeper whose rows or keys are damaged on the disk of the only node.
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local gateway = require "spec.support.gateway"
local os_process = require "spec.support.os_process"

local PART = "(SELECT min(p.number) FROM parts p JOIN children c ON c.number = child " ..
  "WHERE CAST(id AS TEXT) = 'shelf:a')"
local DAMAGE = {
  missing = "DELETE FROM parts WHERE number = " .. PART,
  altered = "UPDATE parts SET bundle = zeroblob(length(bundle)) WHERE number = " .. PART,
}

describe("a sleeper on a single node", function()
  after_each(gateway.finish)

  for kind, statement in pairs(DAMAGE) do
    it(("does not wake with %s records, which the node's start has not read"):format(kind), function()
      local folder = folders.new()
      local node = gateway.serve("spec/support/shelves.lua", { secret = gateway.SECRET, storage = folder,
        within = { "env", "SHELF_SLEEP_AFTER=1000" } }):await_ready()
      local function fill(name)
        return node:post(("/shelf/%s/fill"):format(name), { name = "log", count = 100, bytes = 50 },
          { ["Idempotency-Key"] = "first" })
      end
      for _, name in ipairs { "a", "b" } do assert.equal(100, (select(2, fill(name)))) end
      eventually(function()
        local why = gateway.phub({ "why", "shelf:b" }, { env = { PHUB_NODE = node.name } })
        why:wait(gateway.MS)
        return why.out:find "sleep"
      end, gateway.MS)
      node.process:signal "term"
      node.process:wait(gateway.MS)
      assert.equal(0, os_process.sh(("LD_PRELOAD= sqlite3 %s/hub.db %q"):format(folder, statement)).code)

      node:start():await_ready()
      assert.equal(100, (select(2, fill "b")))
      assert.same({ count = 100, bytes = 5000 }, (select(2, node:post("/shelf/b/sum", { name = "log" }))))
      assert.is_true(fill "a" >= 500)
      node.process:expect_error("shelf:a cannot be read from the storage: .*damaged", gateway.MS)
    end)
  end
end)
