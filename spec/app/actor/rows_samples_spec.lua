-- skip: thread valgrind (real nodes and PostgreSQL)
-- The stored samples that have rows. Each has the actor shelf:sample of shelves.lua, asleep, with 100 small rows in
-- `log`, two large ones in `short`, and one under a string in `items`.
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"
local servers = require "spec.support.servers"

describe("stored rows", function()
  after_each(gateway.finish)

  local function check(storage)
    local node = gateway.serve("spec/app/support/shelves.lua", { secret = gateway.SECRET,
      storage = storage }):await_ready()
    local function call(method, args) return (select(2, node:post("/shelf/sample/" .. method, args))) end
    assert.same({ count = 100, bytes = 2000 }, call("sum", { name = "log" }))
    assert.same({ count = 2, bytes = 1200 }, call("sum", { name = "short" }))
    assert.equal("name", call("newest", { name = "items" }))
    assert.equal(101, call("fill", { name = "log", count = 1, bytes = 1 }))
  end

  it("of directory format 3 open, whole", function() check(folders.copy "spec/samples/storage-3-rows") end)

  it("of PostgreSQL format 3 open, whole", function()
    local server = servers.postgres()
    finally(function() server:stop() end)
    server:sql(folders.read "spec/samples/storage-postgres-3/phub.sql")
    check(server.url)
  end)
end)
