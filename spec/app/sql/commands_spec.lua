-- The commands that must keep away from production's database, and the shop example.
local checked = require "spec.app.support.checked"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"
local servers = require "spec.support.servers"

local MS = gateway.MS

local APP = [[local sql = require "phub.sql"
local Order = actor("order", { public = { place = "url: string" } })
function Order:place(url)
  local ok, err = sql.pool(url, { timeout = 600000 }):once(function(tx) tx:query "insert into orders values (1)" end)
  return ok and "placed" or err.message
end]]

describe("an application with phub.sql", function()
  local postgres

  local function phub(node, command, ...)
    local process = gateway.phub { command, "--at", node.name, ... }
    process:wait(MS)
    return process.out .. process.errors
  end

  before_each(function()
    postgres = servers.postgres()
    postgres:sql "create table orders (n int)"
  end)

  after_each(function()
    postgres:stop()
    gateway.finish()
  end)

  it("reaches only what --allow-database names, by libpq's effective parameters", function()
    local file, staging = checked.program(APP), postgres:create "staging"
    postgres:sql("create table orders (n int)", "staging")
    local node = gateway.serve(file, { within = { "env", "PGPORT=" .. postgres.port }, args = {
      "--allow-host", "127.0.0.1", "--allow-database", staging:match "@(.*)",
      "--allow-database", ("localhost:%d/postgres"):format(postgres.port) } }):await_ready()
    local function place(url) return phub(node, "call", "--timeout", "60", "order:1", "place", url) end
    for _, url in ipairs { postgres.url, staging .. "?dbname=postgres", "host=127.0.0.1 user=postgres",
      "host=localhost hostaddr=127.0.0.1 user=phub dbname=postgres",
      "host=localhost,127.0.0.1 user=phub dbname=postgres" } do
      assert.matches("127.0.0.1:%d+/postgres is unreachable, because %-%-allow%-database", place(url))
    end
    assert.equal("placed\n", place "host=127.0.0.1 user=phub dbname=staging")
    assert.same({ "", "1" }, { postgres:sql "table orders", postgres:sql("table orders", "staging") })

    local misused = gateway.phub { "serve", file, "--allow-database", "staging" }
    assert.equal(2, misused:wait(MS).code)
    assert.matches("HOST:PORT/NAME expected", misused.errors)
  end)

  it("has its open transaction made by neither phub check nor a staging copy", function()
    local file, backup = checked.program(APP), folders.new() .. "/backup.phub"
    local node = gateway.serve(file):await_ready()
    do
      local _ <close> = postgres:hold "lock orders"
      local caller = gateway.phub { "call", "--at", node.name, "--timeout", "600", "order:1", "place", postgres.url }
      eventually(function() return postgres:sql "select 1 from pg_locks where not granted" ~= "" end, MS)
      assert.matches("has been in the step sql.once", phub(node, "why", "order:1"))
      phub(node, "backup", backup)
      caller:kill()
      node.process:kill()
    end
    assert.equal(0, checked.report(file, backup).code)
    local renamed = checked.program((APP:gsub("end%)", 'end, { name = "insert" })')))
    assert.matches("an SQL transaction has another name", checked.report(renamed, backup).text)

    local copy = folders.new() .. "/staging"
    assert.equal(0, gateway.phub { "restore", backup, "--storage", copy }:wait(MS).code)
    node = gateway.serve(file, { storage = copy, args = { "--allow-host", "127.0.0.1" } })
    eventually(function() return phub(node, "why", "order:1"):find "repeats its SQL.*%-%-allow%-database" end, MS)
    assert.equal("", postgres:sql "table orders")
  end)

  it("passes phub check with another text for a read that is open or has failed", function()
    local text = APP:gsub("local ok.*",
      'actor.step("pay", print) assert(sql.pool(url, { timeout = 600000 }):read "%%s") end')
    local node = gateway.serve(checked.program(text:format "select typo from orders")):await_ready()
    local backup = folders.new() .. "/backup.phub"
    phub(node, "call", "--timeout", "1", "order:1", "place", postgres.url)
    eventually(function() return phub(node, "why", "order:1"):find "is suspended" end, MS)
    local url = postgres:create "locked"
    postgres:sql("create table orders (n int)", "locked")
    local _ <close> = postgres:hold("lock orders", "locked")
    phub(node, "call", "--timeout", "1", "order:2", "place", url)
    eventually(function() return postgres:sql "select 1 from pg_locks where not granted" ~= "" end, MS)
    phub(node, "backup", backup)
    node.process:kill()
    local report = checked.report(checked.program(text:format "select n from orders"), backup)
    assert.equal(0, report.code, report.text)
    assert.matches("would repeat its last call or step", report.text)
  end)

  it("writes the shop's paid orders to a table", function()
    local file = "examples/shop/shop.lua"
    postgres:sql(folders.read(file):match "create table [^\n]*")
    local node = gateway.serve(file, { within = { "env", "SHOP_DATABASE_URL=" .. postgres.url } }):await_ready()
    for _, call in ipairs { { "stock:tea", "add", "5" }, { "wallet:ann", "deposit", "50" },
      { "order:17", "place", "ann", "tea", "2" }, { "order:17", "pay" } } do
      phub(node, "call", "--timeout", "60", table.unpack(call))
    end
    assert.equal("17|ann|tea|2", postgres:sql "select id, customer, item, quantity from paid_orders")
  end)
end)
