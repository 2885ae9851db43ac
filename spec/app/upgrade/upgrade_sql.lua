-- A node crashes during the COMMIT of a transaction, and restarts with the other release. The method continues, and has
-- one row. `make mixed` runs this.
--
--   eval "$(make env)"; lua5.4 spec/app/upgrade/upgrade_sql.lua OTHER_TREE
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"
local servers = require "spec.support.servers"

local tree = assert(arg[1], "which other tree?")

local APP = [[
  local actor = require "phub.actor"
  -- As beside a member of the previous release, which replays only the journals that are begun then.
  if require "phub"._VERSION == %q then
    require "phub.internal.release".expects_members_before = function() return true end
  end
  local db = require "phub.sql".pool(%q, { timeout = 600000 })
  local Order = actor("order", {})
  function Order:place()
    self.id = db:once(function(tx) return tx:query "insert into orders default values returning id"[1].id end)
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

local function crash_in_commit(node, id)
  local _ <close> = postgres:hold "lock gate"
  local caller = gateway.phub { "call", "--at", node.name, "--timeout", "600", id, "place" }
  local waiting = "select 1 from pg_locks where relation = 'gate'::regclass and not granted"
  eventually(function() return postgres:sql(waiting) ~= "" end, gateway.MS)
  caller:kill()
  node.process:kill()
end

local function count_rows() return tonumber(postgres:sql "select count(*) from orders") end

local ok, err = pcall(function()
  postgres:sql [[create table orders (id serial); create table gate ();
    create function pass() returns trigger language plpgsql
      as 'begin set local client_connection_check_interval = 0; lock gate; return null; end';
    create constraint trigger pass after insert on orders initially deferred for each row execute function pass()]]
  local file = folders.new() .. "/app.lua"
  folders.write(file, APP:format(require "phub"._VERSION, postgres.url))
  local node = gateway.serve(file, { tree = tree }):await_ready()
  for number, next_tree in ipairs { false, tree } do
    crash_in_commit(node, "order:" .. number)
    eventually(function() return count_rows() == number, "the interrupted COMMIT has not ended" end, gateway.MS)
    local id = postgres:sql "select max(id) from orders"
    node.tree = next_tree
    node:start()
    await_output(node, "row " .. id, "call", "order:" .. number, "get")
    assert(count_rows() == number, "an order has not exactly one row")
  end
end)
postgres:stop()
gateway.finish()
assert(ok, err)
print("ok", "a transaction has committed once across an upgrade, and across a rollback")
