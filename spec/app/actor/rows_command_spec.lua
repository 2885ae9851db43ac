-- skip: thread valgrind (real nodes and PostgreSQL)
-- `phub state` with the rows of actors, on real nodes with each storage.
local dkjson = require "dkjson"
local eventually = require "spec.support.eventually"
local gateway = require "spec.app.support.gateway"
local servers = require "spec.support.servers"

for _, storage in ipairs { "directories", "PostgreSQL" } do
  describe("phub state with rows and " .. storage, function()
    local node, postgres
    setup(function()
      postgres = storage == "PostgreSQL" and servers.postgres() or nil
      node = gateway.serve("spec/app/support/shelves.lua", { secret = gateway.SECRET,
        storage = postgres and postgres.url,
        within = { "env", "SHELF_SLEEP_AFTER=1000" } }):await_ready()
    end)
    teardown(function()
      if postgres then postgres:stop() end
      gateway.finish()
    end)

    local function phub(...)
      local process = gateway.phub({ ... }, { env = { PHUB_NODE = node.name } })
      return process:wait(gateway.MS).code, process.out .. process.errors
    end

    local function get(id) return (dkjson.decode((select(2, phub("state", "get", id))))) end

    it("gets, exports and sets the rows of a sleeper", function()
      for _, key in ipairs { "b", 7, 9, -1 } do node:post("/shelf/a/put", { key = key, value = { of = key } }) end
      node:post("/shelf/a/put", { key = 9 })
      node:post("/shelf/large/fill", { name = "log", count = 2000, bytes = 1000 })
      eventually(function() return select(2, phub("why", "shelf:a")):find "sleep" end, gateway.MS)
      local line = get "shelf:a"
      local function item(key) return { key = key, version = 1, value = { of = key } } end
      assert.same({ items = { last = 9, items = { item(-1), item(7), item "b" } } }, line.rows)
      local counts = {}
      for text in select(2, phub("state", "export")):gmatch "[^\n]+" do
        local exported = dkjson.decode(text)
        counts[exported.id] = #select(2, next(exported.rows)).items
      end
      assert.same({ ["shelf:a"] = 3, ["shelf:large"] = 2000 }, counts)

      assert.same({ 0, "shelf:a has that state already\n" }, { phub("state", "set", "shelf:a", dkjson.encode(line)) })
      line.rows.items.items = { item(7), { key = 3, value = "new" } }
      assert.same({ 0, "the state of shelf:a is replaced\n" }, { phub("state", "set", "shelf:a", dkjson.encode(line)) })
      assert.same({ { key = 3, version = 1, value = "new" }, item(7) }, get "shelf:a".rows.items.items)
      assert.equal(3, (select(2, node:post("/shelf/a/fill", { name = "items", count = 1, bytes = 1 }))))
      assert.equal(10, (select(2, node:post("/shelf/a/newest", { name = "items" }))))
    end)

    it("refuses a stale revision and wrong rows, and keeps rows that are not given", function()
      node:post("/shelf/b/put", { key = 1, value = "one" })
      local line = get "shelf:b"
      node:post("/shelf/b/put", { key = 2, value = "two" })
      assert.matches("has changed since", (select(2, phub("state", "set", "shelf:b", dkjson.encode(line)))))
      for rows, problem in pairs {
        ["[1]"] = "an object such as",
        ['{"items": {"items": [{"key": 1.5, "value": 1}]}}'] = "no integer and no string",
        ['{"x": {"items": [{"key": 1, "value": 1}, {"key": 1, "value": 2}]}}'] = "twice",
      } do
        assert.matches(problem, (select(2, phub("state", "set", "shelf:b", '{"state": {}, "rows": ' .. rows .. "}"))))
      end
      assert.equal(0, (phub("state", "set", "shelf:b", '{"state": {"name": "other"}}')))
      assert.equal(2, #get "shelf:b".rows.items.items)
      assert.equal(0, (phub("state", "set", "shelf:b", dkjson.encode(line), "--force")))
      assert.same({ last = 2, items = line.rows.items.items }, get "shelf:b".rows.items)
    end)
  end)
end
