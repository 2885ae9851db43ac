-- After an erasure, the only node is rolled back to 0.5.0, which cannot read erased keys. That release must refuse a
-- directory, and with PostgreSQL the actor. After the next upgrade the key still holds. `make mixed` runs this.
--
--   eval "$(make env)"; lua5.4 spec/upgrade/upgrade_erasure.lua OTHER_TREE
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local gateway = require "spec.support.gateway"
local servers = require "spec.support.servers"

local tree = assert(arg[1], "which other tree?")

local APP = [[
  local actor = require "phub.actor"
  local Wallet = actor("wallet", { state = { payments = 0 } })
  function Wallet:pay() self.payments = self.payments + 1 end
  function Wallet:get() return self.payments .. " payments" end
  function Wallet:close() actor.delete { erase = true } end
]]

local function begin_call(node, ...)
  return gateway.phub({ "call", "--timeout", "60", ... }, { env = { PHUB_NODE = node.name } }, node.tree)
end

local function call(node, ...)
  local process = begin_call(node, ...)
  process:wait(2 * gateway.MS)
  return process.out .. process.errors
end

local function expect(text, pattern) assert(text:find(pattern), text) end

local function pay(node, id) return call(node, "--key", "k", id, "pay") end

local function expect_refused_directory(node)
  local process = gateway.phub(node.args, { env = {} }, tree)
  assert(process:wait(gateway.MS).code ~= 0)
  expect(process.errors, "4, and this release reads")
end

local function expect_refused_actor(node)
  node.tree = tree
  node:start()
  pay(node, "wallet:kept")
  expect(call(node, "wallet:kept", "get"), "1 payments")
  local caller = begin_call(node, "--key", "k", "wallet:closed", "pay")
  eventually(function() return node.process.errors:find "wallet:closed.*keys%.lua", node.process.errors end, gateway.MS)
  caller:kill()
  node.process:kill()
  node.tree = nil
end

local function roll_back(storage, expect_refusal)
  local file = folders.new() .. "/app.lua"
  folders.write(file, APP)
  local node = gateway.serve(file, { storage = storage }):await_ready()
  pay(node, "wallet:kept")
  pay(node, "wallet:closed")
  call(node, "wallet:closed", "close")
  node.process:kill()
  expect_refusal(node)
  node:start()
  expect(pay(node, "wallet:closed"), "erased")
  expect(call(node, "wallet:closed", "get"), "0 payments")
  node.process:kill()
end

local postgres = servers.postgres()
local ok, err = xpcall(function()
  roll_back(folders.new(), expect_refused_directory)
  roll_back(postgres.url, expect_refused_actor)
end, debug.traceback)
postgres:stop()
gateway.finish()
assert(ok, err)
print("ok", "an erased key holds across a rollback of all nodes to 0.5.0")
