-- An update is refused while a node of the previous release is a member, and works after its upgrade. That release can
-- return, and its restarts keep an update's metadata, until an update has set `requires`. `make mixed` runs this.
--
--   eval "$(make env)"; lua5.4 spec/upgrade/updates.lua OTHER_TREE
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"
local servers = require "spec.support.servers"

local tree = assert(arg[1], "which other tree?")
local OLD = {
  LUA_PATH = (("@/lua/?.lua;@/lua/?/init.lua;./?.lua;;"):gsub("@", tree)), LUA_CPATH = tree .. "/build/release/?.so;;",
}
local WAIT_MS = 60000

local JOIN = [[
  local hub, err = phub.start_link { hub_id = "feeds", storage = ... or nil }
  return hub and "ok" or err.code ]]
local FEEDS = [[ local feeds = require "spec.support.feeds" ]]
local UPDATE = FEEDS .. [[
  local version, requires = ...
  local result, err = phub.update_children("feeds", { tag = "acme" }, function(child)
    child.spec.start[3][2] = version
    child.spec.requires = requires
    child.metadata.version = version
  end, { timeout = 30000 })
  return result and result.changed or err.code ]]
local VERSIONS = FEEDS .. [[ return table.concat(feeds.versions(4), " ") ]]
local RESTART = FEEDS .. [[
  assert(phub.migrate_child("feeds", "f1", phub.node.self()))
  assert(phub.restart_child("feeds", feeds.spec("f1", { durable = true }))) ]]

local function join(c, storage, env)
  local node = c:add { env = env or { PHUB_LABELS = "group=eu" } }
  return node, node:eval_within(WAIT_MS, JOIN, storage)
end

local function await_members(node, others)
  eventually(function() return #node:eval "return phub.nodes 'feeds'" == others end, WAIT_MS)
end

local c

local function check(storage)
  c = cluster.start(0, { hub = false })
  local old = join(c, storage, OLD)
  local new = join(c, storage)
  await_members(new, 1)
  await_members(old, 1)
  old:eval_within(WAIT_MS, FEEDS .. "feeds.start_all(4, { durable = ... })", storage and true or nil)
  assert(new:eval_within(WAIT_MS, UPDATE, 2) == "not_supported")
  assert(new:eval_within(WAIT_MS, VERSIONS) == "1 1 1 1")

  old:stop(WAIT_MS)
  local upgraded = join(c, storage)
  await_members(new, 1)
  await_members(upgraded, 1)
  assert(new:eval_within(WAIT_MS, UPDATE, 2) == 4)
  assert(upgraded:eval_within(WAIT_MS, VERSIONS) == "2 2 2 2")

  old = join(c, storage, OLD) -- a rollback
  await_members(old, 2)
  assert(old:eval_within(WAIT_MS, VERSIONS) == "2 2 2 2")
  if storage then old:eval_within(WAIT_MS, RESTART) end
  assert(new:eval_within(WAIT_MS, FEEDS .. "return feeds.child('f1').metadata.version") == 2)

  old:stop(WAIT_MS)
  await_members(new, 1)
  eventually(function() return new:eval_within(WAIT_MS, UPDATE, 3, { group = "eu" }) ~= "not_supported" end, WAIT_MS)
  assert(upgraded:eval_within(WAIT_MS, VERSIONS) == "3 3 3 3")
  local _, result = join(c, storage, OLD)
  if storage then
    assert(result == "storage_version")
  else
    eventually(function() return new:logged "is refused: it runs the previous release" > 0 end, WAIT_MS)
  end
  for _, node in ipairs(c:live()) do node:kill() end
end

local server = servers.postgres()
local ok, err = pcall(function()
  check(false)
  check(server.url)
end)
server:stop()
assert(ok, err)
c:stop()
print("ok", "updates are refused beside the previous release, and work after the upgrade")
