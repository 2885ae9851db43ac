-- Keys, actors and their stored samples on a real PostgreSQL.
-- timeout: 400
-- measures: the memory of a node
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local os_process = require "spec.support.os_process"
local servers = require "spec.support.servers"

local PASSWORD = "hunter2horse"
local SAMPLE = "spec/samples/storage-postgres-%d/phub.sql"

local START = [[
  local config = ...
  config.hub_id = "h"
  local started, err = phub.start_link(config)
  hub = started
  if not started then return err.code, tostring(err) end
  return "ok" ]]

local ADD = [[
  local id, sleep_after = ...
  local spec = { id = id, start = { "spec.support.counter", "start" }, durable = true, sleep_after = sleep_after }
  return assert(phub.call("h", spec, "add", 60000)) ]]

local IDS = [[
  local ids = {}
  for id in pairs(phub.process_list "h") do ids[#ids + 1] = id end
  table.sort(ids)
  return table.concat(ids, " ") ]]

local server, c
local databases = 0

local function new_database()
  databases = databases + 1
  return server:create("d" .. databases), "d" .. databases
end

local function boot(storage, options)
  local node = c:add(options)
  assert.same({ "ok" }, { node:eval(START, { storage = storage }) })
  return node
end

local function command(code, ...)
  local node = c:live()[1]
  local env = { PHUB_COOKIE = cluster.cookie, PHUB_NODE = node and node.address }
  local p = os_process.script("lua/bin/phub", { args = { ... }, env = env })
  p:close_stdin()
  assert.equal(code, p:wait().code, p.out .. p.errors)
  return p.out .. p.errors
end

local function await_ids(node, ids) eventually(function() return node:eval(IDS) == ids, node:eval(IDS) end) end

describe("PostgreSQL as a storage", function()
  setup(function()
    server = servers.postgres { logins = "host all guarded samenet scram-sha-256" }
    server:sql(("create user guarded password '%s'; create user tenant"):format(PASSWORD))
  end)
  teardown(function()
    server:stop()
    os_process.finish()
  end)
  before_each(function() c = cluster.start(0, { hub = false }) end)
  after_each(function()
    c:leave()
    folders.remove()
  end)

  it("has nothing to abandon in a sleeper without a journal", function()
    local node = boot((new_database()))
    node:eval(ADD, "s1", 1000)
    await_ids(node, "")
    assert.matches("neither a suspended callback", command(1, "abandon", "s1"))
  end)

  it("shows a deleted actor that stays for its keys as nil in phub.states, and not in phub.fields", function()
    local url, name = new_database()
    c:add():eval_within(60000, [[
      local Cart = phub.actor("cart", {})
      function Cart:add() self.items = 1 end
      function Cart:close() phub.actor.delete() end
      phub.actor.start { storage = ... }
      assert(Cart("ann"):add())
      assert(Cart("bob"):add())
      assert(Cart("bob", { key = "close" }):close()) ]], url)
    local states = server:sql("select id, state from phub.states order by id", name)
    assert.equal('cart:ann|{"items": 1}\ncart:bob|{"$lua": "nil"}', states)
    assert.equal("cart:ann", server:sql("select encode(id, 'escape') from phub.fields", name))
  end)

  local function check_sample(url, counter, keeper, more_ids)
    local node = c:add()
    local static = { id = "stopped", start = { "spec.support.counter", "start" }, durable = true }
    node:eval [[ package.loaded["spec.support.storage-once"] = require "spec.app.samples.storage-once" ]] -- as it is stored
    assert.equal("ok", node:eval(START, { storage = url, child_specs = { static } }))
    assert.equal(counter, node:eval [[ return hub:call("counter", "add") ]])
    assert.equal(keeper, node:eval [[ return hub:call("keeper", "add") ]])
    assert.is_number(node:eval [[ return hub:call("alarm", { "later" }) ]])
    await_ids(node, "alarm counter keeper plain static" .. (more_ids or ""))
    local metadata = node:eval [[ return (select(3, hub:child_lookup("plain", { with_metadata = true }))) ]]
    assert.same({ tag = "sample" }, metadata)
  end

  local function refusal_of(url)
    local _, message = c:add():eval_within(60000, START, { storage = url })
    c:leave()
    return message
  end

  it("of format 2 opens, whole", function()
    local url, name = new_database()
    server:sql(folders.read(SAMPLE:format(2)), name)
    check_sample(url, 6, 5)
    assert.same({ 7, 8 }, { c[1]:eval [[
      return hub:call("once", { "add", 7 }, { key = "sample" }), hub:call("once", { "add", 1 }) ]] })
    assert.equal('{"text": "sample"}|t', server:sql([[
      select fields, fields = state from phub.fields f join phub.states on id_bytes = f.id ]], name))
  end)

  it("of format 3 opens, whole", function()
    local url, name = new_database()
    server:sql(folders.read(SAMPLE:format(3)), name)
    check_sample(url, 6, 5, " wallet")
    c[1]:eval_within(60000, [[ for i = 1, 40 do assert(hub:call("wallet", 1, { key = "deposit " .. i }) == i) end ]])
  end)

  it("of format 2 serves a user who does not own it, once its owner has started", function()
    local url, name = new_database()
    local call = [[ return hub:call("once", { "add", (...) }, { key = select(2, ...), timeout = 60000 }) ]]
    local as_tenant = url:gsub("phub@", "tenant@")
    server:sql(folders.read(SAMPLE:format(2)) .. [[
      delete from phub.session where hub = (select id from phub.hub where name = 'actors');
      grant usage on schema phub to tenant;
      grant select, insert, update, delete on all tables in schema phub to tenant ]], name)
    assert.matches("does not own the functions", refusal_of(as_tenant))
    assert.equal("2", server:sql("select * from phub.format", name))
    boot(url)
    local node = boot(as_tenant)
    assert.same({ 8, 8 }, { node:eval(call, 1, "first"), (node:eval(call, 0, "unchanged")) })
    assert.same({ 9, 8 }, { node:eval(call, 1, "second"), (node:eval(call, 0, "unchanged")) })
  end)

  it("does not write a state that has not changed, also in a schema that 0.3.0 has made", function()
    local url, name = new_database()
    local call = [[ return hub:call("once", { "add", (...) }, { key = select(2, ...), timeout = 60000 }) ]]
    local function row_version() return server:sql("select ctid from phub.child where id = 'once'", name) end
    server:sql(folders.read(SAMPLE:format(2)), name)
    assert.equal(8, boot(url):eval(call, 1, "first"))
    local before = row_version()
    assert.equal(8, c[1]:eval(call, 0, "second"))
    assert.equal(before, row_version())
    assert.equal(10, c[1]:eval(call, 2, "third"))
    assert.not_equal(before, row_version())
    assert.equal(10, c[1]:eval(call, 0, "fourth"))
    c:leave()
    local node = boot(url)
    assert.same({ 8, 11 }, { node:eval(call, 0, "second"), (node:eval(call, 1, "fifth")) })
  end)

  it("imports a folder of format 3, with its keys", function()
    local url = new_database()
    assert.matches("^hub h is imported: 6 children", command(0, "import", folders.copy "spec/samples/storage-3", url))
    check_sample(url, 6, 5, " wallet")
    c[1]:eval_within(60000, [[ for i = 1, 40 do assert(hub:call("wallet", 1, { key = "deposit " .. i }) == i) end ]])
  end)

  it("imports the fields of actors, and more records than one statement takes", function()
    local folder, node = folders.new(), c:add()
    local url, name = new_database()
    node:eval_within(60000, [[
      local actor, once = require "phub.actor", require "spec.support.once"
      local Note = actor("note", {})
      function Note:put(text) self.text = text end
      function once.code.fill() return ("x"):rep(50000) end
      local hub = actor.start { storage = ..., cluster_size = 1 }
      assert(Note("first"):put "sample")
      for i = 1, 50 do assert(hub:call(once.spec "large", { "fill" }, { key = "k" .. i, timeout = 60000 })) end
      ]], folder)
    node:stop()
    command(0, "import", folder, url)
    assert.equal('{"text": "sample"}|50|0', server:sql([[
      select fields, (select count(*) from phub.record where length(value) > 50000), (select max(owner) from phub.child)
      from phub.fields ]], name))
  end)
end)
