-- A node crashes during the COMMIT of a transaction, and is rolled back to 0.5.0 and to code without phub.sql. The
-- method has to wait for the next upgrade, and then has one row. `make mixed` runs this.
--
--   eval "$(make env)"; lua5.4 spec/upgrade/upgrade_sql.lua OTHER_TREE
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local gateway = require "spec.support.gateway"
local servers = require "spec.support.servers"

local tree = assert(arg[1], "which other tree?")

local APP = [[
  local actor = require "phub.actor"
  local has_sql, sql = pcall(require, "phub.sql")
  local db = has_sql and sql.pool(%q, { timeout = 600000 })
  local Order = actor("order", {})
  function Order:place()
    self.id = db and db:once(function(tx) return tx:query "insert into orders default values returning id"[1].id end)
    actor.step("mail", function() end)
  end
  function Order:get() return "row " .. self.id end
]]

local postgres = servers.postgres()

local function await_output(node, pattern, ...)
  local args = { ... }
  eventually(function()
    local process = gateway.phub(args, { env = { PHUB_NODE = node.name } }, node.tree)
    process:wait(gateway.MS)
    return process.out:find(pattern), process.out .. process.errors
  end, gateway.MS)
end

local ok, err = pcall(function()
  postgres:sql [[create table orders (id serial); create table gate ();
    create function pass() returns trigger language plpgsql as 'begin lock gate; return null; end';
    create constraint trigger pass after insert on orders initially deferred for each row execute function pass()]]
  local file = folders.new() .. "/app.lua"
  folders.write(file, APP:format(postgres.url))
  local node = gateway.serve(file):await_ready()
  do
    local _ <close> = postgres:hold "lock gate"
    local caller = gateway.phub { "call", "--at", node.name, "--timeout", "600", "order:1", "place" }
    eventually(function() return postgres:sql "select 1 from pg_locks where not granted" ~= "" end, gateway.MS)
    caller:kill()
    node.process:kill()
  end
  node.tree = tree
  node:start()
  await_output(node, "suspended.*sql.once", "why", "order:1")
  node.process:kill()
  node.tree = nil
  node:start()
  await_output(node, "row 1", "call", "order:1", "get")
  assert(postgres:sql "table orders" == "1", "the order has not exactly one row")
end)
postgres:stop()
gateway.finish()
assert(ok, err)
print("ok", "a transaction has committed once across a rollback to 0.5.0")
