-- Hubs with the default strategies come under the majority rule when their last node of the other tree, 0.9.0, is
-- replaced. No number is given twice in a rolling upgrade and its rollback, and old directories lose nothing unreported.
-- `make mixed` runs this.
--
--   eval "$(make env)"; lua5.4 spec/upgrade/upgrade_majority.lua OTHER_TREE
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local os_process = require "spec.support.os_process"

local tree = assert(arg[1], "which other tree?")
local OLD = {
  LUA_PATH = (("@/lua/?.lua;@/lua/?/init.lua;./?.lua;;"):gsub("@", tree)), LUA_CPATH = tree .. "/build/release/?.so;;",
}
local WAIT_MS, COUNTERS = 60000, 12

-- ---- real nodes ------------------------------------------------------------------------------------------------------

-- Returns each counter's new number, or the first error.
local COUNT = [[
  local count, timeout = ...
  local numbers = {}
  for i = 1, count do
    local spec = { id = "c" .. i, start = { "spec.support.counter", "start" }, durable = true }
    local n, err = phub.call("h", spec, "add", timeout)
    if not n then return tostring(err) end
    numbers[i] = n
  end
  return numbers ]]

local WARNING = [[
  for _, problem in ipairs(require "phub.inspect.answers".status(1000).problems) do
    if problem.kind == "no_majority_rule" then return problem.text end
  end ]]

local function upgrade_and_crash(has_storage)
  local c, nodes, disks, last = cluster.start(0), {}, {}, {}

  local function boot(i, env)
    disks[i] = disks[i] or has_storage and folders.new()
    local storage = disks[i] and ("storage = %q"):format(disks[i]) or ""
    local name = nodes[i] and nodes[i].name
    nodes[i] = c:add { env = env, hub = ("{ hub_id = 'h', %s }"):format(storage),
      node = name and ("{ name = %q }"):format(name) }
    nodes[i].name = name or nodes[i].name
    c:settle()
  end

  local function count(node)
    local numbers = node:eval_within(2 * WAIT_MS, COUNT, COUNTERS, WAIT_MS)
    assert(type(numbers) == "table", numbers)
    for i, n in ipairs(numbers) do
      assert(n > (last[i] or 0), ("counter %d has given %d again"):format(i, n))
      last[i] = n
    end
  end

  local function replace(i, env)
    nodes[i]:stop(WAIT_MS)
    count(nodes[i % 3 + 1])
    boot(i, env)
    count(nodes[i])
  end

  -- old: the node that the first one's warning must name, if any.
  local function expect_rule(old)
    eventually(function()
      local warning = nodes[1]:eval(WARNING)
      local quorum = nodes[1]:eval [[ return require "phub.core".hub_stats "h".quorum ]]
      if old then return quorum == 0 and warning and warning:find(old.name, 1, true), warning end
      return quorum == 2 and not warning, warning
    end, WAIT_MS)
  end

  for i = 1, 3 do boot(i, OLD) end
  count(nodes[1])
  for i = 1, 3 do
    replace(i)
    expect_rule(i < 3 and nodes[3])
  end
  replace(2, OLD)
  expect_rule(nodes[2])
  nodes[2]:stop(WAIT_MS)
  expect_rule(has_storage and nodes[2]) -- its directory may come back with that release
  boot(2)
  count(nodes[2])
  expect_rule(nil)

  nodes[3]:stop(WAIT_MS)
  count(nodes[1])
  nodes[2]:kill()
  eventually(function()
    local outcome = nodes[1]:eval(COUNT, 1, 1000)
    assert(type(outcome) == "string", "the last node has taken a write")
    return outcome:find("children that save wait for " .. nodes[2].name, 1, true), outcome
  end, WAIT_MS)
  for i = 2, 3 do nodes[1]:eval("assert(phub.node.forget(...))", nodes[i].name) end
  count(nodes[1])
  c:stop()
  print("ok", "an upgrade, a rollback and a crash, " .. (has_storage and "with" or "without") .. " a storage")
end

-- ---- directories -----------------------------------------------------------------------------------------------------

-- Both programs run simulated nodes. The first one prints each order that was acknowledged.
local HEAD = [[
  local testing, books = require "phub.testing", require "spec.support.books"
  local folder, ending, seed = arg[1], arg[2], tonumber(arg[3])
  local function start(year)
    return testing.cluster { seed = seed, time = (year - 1970) * 365 * 86400000,
      setup = { "spec.support.books", "start_hub", { { folder = folder } } } }
  end
  local function order(node, i, what) return (books.on(node, "order", "b" .. i, "durable", what)) end
]]

local WRITE = HEAD .. [[
  local cluster = start(2026)
  local function order_all(node, what)
    for i = 1, 8 do
      if order(cluster[node], i, what) then print(i, what) end
    end
  end
  order_all(1, "first")
  if ending == "forked" then
    cluster:cut({ 1 }, { 2, 3 })
    cluster:sleep(20000)
    order_all(1, "left")
    order_all(2, "right")
  end
  cluster:sleep(3000)
  for _, node in ipairs(cluster) do node[ending == "stopped" and "stop" or "pause"](node) end
  cluster:close()
]]

local READ = HEAD .. [[
  local cluster, is_reported = start(2027), {}
  cluster:sleep(120000)
  for _, id in ipairs(books.reported_losses(cluster)) do is_reported[id] = true end
  assert(ending == "forked" or not next(is_reported), "a loss is reported")
  for i, what in arg[4]:gmatch "(%d+)\t(%a+)" do
    local is_kept = assert(order(cluster[1], i, "list"))[what]
    assert(is_kept or is_reported["b" .. i], ("book %s has lost the order %s in silence"):format(i, what))
  end
  cluster:cut({ 1 }, { 2, 3 })
  cluster:sleep(20000)
  for i = 1, 8 do assert(not order(cluster[1], i, "late"), "the minority has taken an order") end
  cluster:close()
]]

local function run(program, args, env)
  local process = os_process.lua(program, { args = args, env = env })
  assert(process:wait(WAIT_MS).code == 0, process.errors)
  return process.out
end

local function open_directories(ending)
  for seed = 1, 3 do
    local folder = folders.new()
    local orders = run(WRITE, { folder, ending, tostring(seed) }, OLD)
    assert(orders:find(ending == "forked" and "left.*right" or "first"), orders)
    run(READ, { folder, ending, tostring(seed), orders })
  end
  print("ok", "directories of a cluster that was " .. ending)
end

upgrade_and_crash(true)
upgrade_and_crash(false)
for _, ending in ipairs { "stopped", "killed", "forked" } do open_directories(ending) end
folders.remove()
