-- Hubs with storages on real nodes, which are killed all at once.
local uv = require "luv"
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local log_keeper = require "spec.support.log_keeper"
local os_process = require "spec.support.os_process"
local seed_random = require "spec.support.seed_random"

local CHILDREN = 20

local START = [[
  local specs = require "spec.support.counter".specs(...)
  for _, spec in ipairs(specs) do spec.durable = true end
  return assert(phub.start_children("h", specs, { awaitable = true })):await()
]]

-- Calls each child, and returns the lowest and the highest answer.
local ADD = [[
  local low, high = math.huge, 0
  for i = 1, ... do
    local n = assert(phub.call("h", "c" .. i, "add", 60000))
    low, high = math.min(low, n), math.max(high, n)
  end
  return { low, high }
]]

local WAITING = "return select(4, phub.child_lookup('h', ..., { with_metadata = true }))"

describe("hubs with storages", function()
  local c, disks
  after_each(function()
    c:stop()
    folders.remove()
  end)

  -- A node with that disk. It has a new name, unless it is given one.
  local function boot(disk, name)
    disks[disk] = disks[disk] or folders.new()
    return c:add { hub = ("{ hub_id = 'h', storage = %q }"):format(disks[disk]),
      node = name and ("{ name = %q }"):format(name) }
  end

  local function start(nodes, prepared_disks)
    c, disks = cluster.start(0), prepared_disks or {}
    for disk = 1, nodes do boot(disk) end
    c:settle()
    assert.equal("ok", c[1]:eval(START, CHILDREN).status)
    assert.same({ 1, 1 }, c[1]:eval(ADD, CHILDREN))
  end

  local function power_cut()
    for _, node in ipairs(c:live()) do node:pause() end
    for _, node in ipairs(c:live()) do node:kill() end
  end

  -- Afterwards, all writes to that disk are in its log.
  local function start_and_cut(nodes, disk)
    local folder = folders.new()
    local _ <close> = log_keeper.start(folder)
    start(nodes, { [disk] = folder })
    power_cut()
  end

  local function damage(disk)
    local log = disks[disk] .. "/hub.db-wal"
    folders.write(log, ("?"):rep(#folders.read(log)))
  end

  local function add(node, count) return node:eval_within(60000, ADD, count or CHILDREN) end

  local function stop_last(node)
    node:eval("assert(assert(phub.stop_child('h', ..., { awaitable = true })):await():format())", "c" .. CHILDREN)
  end

  it("run all children again with their states, once the last node is back", function()
    start(3)
    stop_last(c[2])
    power_cut()
    local first = boot(3)
    boot(1)
    c:settle()
    assert.equal("state", first:eval(WAITING, "c1"))
    boot(2)
    assert.same({ 2, 2 }, add(first, CHILDREN - 1))
    assert.is_nil(first:eval("return phub.child_lookup('h', ...)", "c" .. CHILDREN))
  end)

  it("name a node that does not come back, and go on when it is forgotten", function()
    start(3)
    power_cut()
    local first = boot(1)
    boot(2)
    c:settle()
    first.process:expect_error("all children wait for " .. c[3].name:gsub("%p", "%%%0") .. ", whose storage")
    local why = first:eval "local why = require 'phub.inspect.why' return why.text(why.of({ 'h' }, 'c1')[1])"
    assert.matches("waits for its state; all children wait for " .. c[3].name, why, 1, true)
    assert.matches("`phub forget " .. c[3].name, why, 1, true)
    first:eval("assert(phub.node.forget(...))", c[3].name)
    assert.same({ 2, 2 }, add(first))
  end)

  it("revive nothing with the disk of a node that was forgotten", function()
    start(3)
    c[1]:kill()
    c:settle()
    stop_last(c[2])
    c[2]:eval("assert(phub.node.forget(...))", c[1].name)
    assert.same({ 2, 2 }, add(c[2], CHILDREN - 1))
    power_cut()
    local old = boot(1)
    assert.equal("state", old:eval(WAITING, "c" .. CHILDREN))
    boot(2)
    boot(3)
    assert.same({ 3, 3 }, add(old, CHILDREN - 1))
    assert.is_nil(old:eval("return phub.child_lookup('h', ...)", "c" .. CHILDREN))
  end)

  it("lose nothing with one disk that is torn, and then one that is damaged", function()
    seed_random()
    start_and_cut(3, 1)
    local log = folders.read(disks[1] .. "/hub.db-wal")
    folders.write(disks[1] .. "/hub.db-wal", log:sub(1, math.random(#log // 2, #log - 1)))
    do
      local _ <close> = log_keeper.start(disks[3])
      for disk = 1, 3 do boot(disk) end
      assert.same({ 2, 2 }, add(c[4]))
      power_cut()
    end
    damage(3)
    for disk = 1, 3 do boot(disk, c[3 + disk].name) end
    assert.same({ 3, 3 }, add(c[9]))
    assert.equal(1, c[9]:logged "the storage is damaged: .* it is set aside as .*/damaged%-")
  end)

  it("keep their states when a node with an empty folder has begun first, and has started the same children", function()
    start(3)
    assert.same({ 2, 2 }, add(c[1]))
    power_cut()
    disks[3] = nil
    assert.equal("ok", boot(3, c[3].name):eval(START, CHILDREN).status)
    boot(1, c[1].name)
    boot(2, c[2].name)
    c:settle()
    assert.same({ 3, 3 }, add(c[5]))
  end)

  it("say through any node whose storage is waited for", function()
    start(3)
    for node = 1, 3 do c[node]:stop() end
    boot(1, c[1].name)
    local last = boot(3, c[3].name)
    eventually(function()
      local answer = last:eval "return require('phub.inspect.why').of({ 'h' }, 'c1')[1]"
      return answer.awaits and table.concat(answer.awaits) == c[2].name
    end)
  end)

  it("are not repaired by a node that went down long before", function()
    start_and_cut(2, 2)
    assert(uv.fs_utime(disks[1] .. "/lock", os.time() - 60, os.time() - 60))
    damage(2)
    boot(1)
    local node = c:add { hub = false }
    c:settle()
    assert.equal("storage_damaged", node:eval("return select(2, phub.start_link { hub_id = 'h', storage = ... }).code",
      disks[2]))
  end)

  local function limit(node, bytes)
    local command = ("prlimit --pid %d --fsize=%s:"):format(node.process.pid, bytes)
    assert.equal(0, os_process.sh(command, nil, { env = { LD_PRELOAD = false } }).code)
  end

  it("wait while one of two disks is full, and say so", function()
    start(2)
    limit(c[1], 1)
    local CALL = "return tostring(select(2, phub.call('h', 'c1', 'add', 1000)))"
    local words = "children that save wait for " .. c[1].name .. ", whose storage cannot be written"
    eventually(function() return c[2]:eval(CALL):find(words, 1, true) end)
    limit(c[1], "unlimited")
    assert.equal(2, add(c[2])[1])
  end)

  it("answer with an error while no disk has room, and go on afterwards", function()
    start(3)
    limit(c[1], 1)
    assert.same({ 2, 2 }, add(c[1]))
    local FAILING = "return phub.metrics().failing_storages"
    eventually(function() return c[1]:eval(FAILING) == 1 end)
    assert.equal(0, c[2]:eval(FAILING))
    local status = os_process.script("lua/bin/phub", {
      args = { "status", "--at", c[1].address }, env = { PHUB_COOKIE = cluster.cookie },
    })
    assert.equal(1, status:wait().code)
    assert.matches("hub h: its storage cannot be written (storage_full)", status.out, 1, true)
    assert.matches("its largest children are c%d+ .*phub ps %-%-stored", status.out)
    for i = 2, 3 do limit(c[i], 1) end
    for _, node in ipairs(c) do
      local called, started, known = node:eval [[
        local _, err = phub.call("h", "c1", "add")
        local spec = { id = "new", start = { "spec.support.counter", "start" } }
        local result = assert(phub.start_child("h", spec, { awaitable = true })):await()
        return err.code, result.errors[1].reason, phub.child_lookup("h", "new")
      ]]
      assert.same({ "storage_full", "storage_full" }, { called, started, known })
    end
    assert.equal(1, c[1]:logged "its storage cannot be written: .*File too large")
    for _, node in ipairs(c) do limit(node, "unlimited") end
    assert.equal(5, c[1]:eval "return assert(phub.call('h', 'c1', 'state', 60000)).n")
    eventually(function() return c[1]:eval "return true" and c[1]:logged "its storage is written again" == 1 end)
    assert.equal(0, c[1]:eval(FAILING))
    power_cut()
    for disk = 1, 3 do boot(disk) end
    assert.same({ 3, 6 }, add(c[4]))
  end)
end)
