-- Pages by name list each actor once, whichever release asks, while nodes restart between the pages.
-- `make mixed` runs this.
--
--   eval "$(make env)"; lua5.4 spec/app/upgrade/upgrade_pages.lua OTHER_TREE
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local free_ports = require "spec.support.free_ports"
local os_process = require "spec.support.os_process"

local tree = assert(arg[1], "which other tree?")
local OLD = {
  LUA_PATH = (("@/lua/?.lua;@/lua/?/init.lua;./?.lua;;"):gsub("@", tree)), LUA_CPATH = tree .. "/build/release/?.so;;",
}
local NODES, LOTS, RARE, WAIT_MS = 3, 120, 30, 90000

local START = [[
  local actor = require "phub.actor"
  local options, defaults = ...
  Lot = actor("lot", { defaults = defaults })
  function Lot:put(is_rare) self.is_rare = is_rare end
  actor.start(options) ]]

local c = cluster.start(0, { hub = false })
local disks = folders.new()
local nodes, addresses, is_upgraded = {}, {}, {}
for i, port in ipairs(free_ports(NODES)) do addresses[i] = "127.0.0.1:" .. port end

local function boot(i, env, defaults)
  local node = ("{ name = 'n%d@upgrade', listen = %q, join = { %q } }")
    :format(i, addresses[i], table.concat(addresses, ","))
  nodes[i] = c:add { env = env, node = node }
  nodes[i]:eval_within(WAIT_MS, START, { storage = disks .. "/" .. i, cluster_size = NODES }, defaults)
end

local function await_members(i)
  eventually(function() return #nodes[i]:eval "return phub.nodes 'actors'" == NODES - 1 end, WAIT_MS)
end

local function upgrade(i)
  nodes[i]:stop(WAIT_MS)
  boot(i, nil, { plan = "free" })
  is_upgraded[i] = true
  await_members(i)
end

-- Each release has its own form of `where`.
local function rare_on(i) return is_upgraded[i] and { { "is_rare", "=", true } } or { is_rare = true } end

-- Expects every step-th lot. `between` runs after the first page.
local function check_pages(i, query, step, between)
  local count = 0
  query.timeout = 60000
  repeat
    local names
    names, query.after = nodes[i]:eval_within(WAIT_MS, [[
      local page, names = assert(Lot.find(...)), {}
      for number, row in ipairs(page) do names[number] = row.name end
      return names, page.next ]], query)
    for _, name in ipairs(names) do
      count = count + 1
      assert(tonumber(name) == count * step, ("node %d lists %s as row %d"):format(i, name, count))
    end
    if between then between() end
    between = nil
  until not query.after
  assert(count == LOTS // step, ("node %d lists %d rows"):format(i, count))
end

local function check_all(i)
  check_pages(i, { limit = 7 }, 1)
  check_pages(i, { where = rare_on(i), limit = 1 }, RARE)
end

local ok, err = xpcall(function()
  for i = 1, NODES do boot(i, OLD) end
  await_members(1)
  nodes[1]:eval_within(WAIT_MS, [[
    local count, rare = ...
    local calls = {}
    for number = 1, count do calls[number] = { Lot(("%03d"):format(number)), "put", number % rare == 0 } end
    assert(not select(2, require "phub.actor".all(calls, { timeout = 60000 }))) ]], LOTS, RARE)
  check_pages(1, { limit = 7 }, 1, function() upgrade(1) end)
  check_all(1)
  check_all(2)
  check_pages(1, { where = { { "plan", "=", "free" }, { "is_rare", "=", true } }, limit = 1 }, RARE)
  check_pages(1, { where = { { "plan", "=", "free" } }, limit = 7 }, 1, function() upgrade(2) end)
  check_pages(1, { limit = 7 }, 1, function() upgrade(3) end)
  check_all(3)
end, debug.traceback)
for _, node in ipairs(c:live()) do node:kill() end
for _, node in ipairs(ok and {} or c) do io.stderr:write(node.name, ":\n", node.process.errors:sub(-2000), "\n") end
folders.remove()
os_process.finish()
assert(ok, err)
