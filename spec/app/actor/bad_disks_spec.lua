-- skip: thread valgrind (real nodes)
-- Repairs on disks that refuse reads, or have little room.
local uv = require "luv"
local compile = require "spec.support.compile"
local damaged = require "spec.app.support.damaged"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local free_ports = require "spec.support.free_ports"
local gateway = require "spec.app.support.gateway"
local network = require "spec.support.network"
local os_process = require "spec.support.os_process"

local MS, SHELVES, ROWS = gateway.MS, 6, 400
local KEEPS_PAGES = "may have the only copy"

describe("a bad disk", function()
  local shim, faults, nodes

  setup(function() shim = compile "bad_disk" end)
  teardown(function() os.remove(shim) end)
  after_each(gateway.finish)

  local function shell(command, ...)
    local result, out, errors = os_process.sh(command:format(...), MS, { env = { LD_PRELOAD = false } })
    assert.equal(0, result.code, errors)
    return out
  end

  local function command(node, ...) return gateway.phub({ ... }, { env = { PHUB_NODE = node.name } }) end

  local function serve(count)
    local addresses = {}
    local preload = ("LD_PRELOAD=%s:%s"):format(os.getenv "LD_PRELOAD" or "", shim)
    nodes, faults = {}, folders.new()
    for i, port in ipairs(free_ports(count)) do addresses[i] = "127.0.0.1:" .. port end
    for i, address in ipairs(addresses) do
      local storage = folders.new()
      nodes[i] = gateway.serve("spec/app/support/shelves.lua", {
        secret = gateway.SECRET, storage = storage,
        within = { "env", "SHELF_SLEEP_AFTER=1000", "BAD_DISK=" .. faults, preload },
        args = { "--listen", address, "--join", table.concat(addresses, ","), "--cluster-size", tostring(count) },
      })
      nodes[i].storage = storage
      nodes[i].database = storage .. "/hub.db"
    end
    for _, node in ipairs(nodes) do node:await_ready() end
    for i = 1, SHELVES do
      assert.equal(200, (nodes[1]:post(("/shelf/%d/fill"):format(i), { name = "log", count = ROWS, bytes = 500 })))
    end
    local all_sleep = ('phub_hub_sleeping_children{hub="actors"} %d\n'):format(SHELVES)
    eventually(function() return nodes[1]:metrics():find(all_sleep, 1, true) end, MS)
  end

  local function first_page(node, name) return damaged.leaf(node.database, name, "ORDER BY path LIMIT 1") end

  -- Returns the file whose removal ends the fault. The link keeps the inode from being reused.
  local function refuse_page(node, offset)
    local fault = ("%s/%d"):format(faults, uv.fs_stat(node.database).ino)
    assert(uv.fs_link(node.database, fault .. ".link"))
    folders.write(fault, ("%d %d"):format(offset, offset + damaged.PAGE))
    return fault
  end

  local function refuse_reads(node, name)
    local offset = first_page(node, name or "storage")
    return refuse_page(node, name and offset or 0)
  end

  local function assert_whole()
    eventually(function()
      local process = command(nodes[1], "verify")
      return process:wait(MS).code == 0, process.out .. nodes[1].process.errors
    end, MS)
    for i = 1, SHELVES do
      assert.equal(ROWS, select(2, nodes[1]:post(("/shelf/%d/sum"):format(i), { name = "log" })).count)
    end
  end

  local function assert_refused(node)
    local process = gateway.phub(node.args, { within = node.within, env = { PHUB_GATEWAY_SECRET = node.secret } })
    assert.equal(1, process:wait(MS).code)
    assert.matches("Input/output error.*" .. KEEPS_PAGES, process.errors)
  end

  it("costs a single node nothing if the read error passes, and its other actors work meanwhile", function()
    serve(1)
    local fault = refuse_reads(nodes[1], "parts")
    command(nodes[1], "verify")
    nodes[1].process:expect_error(KEEPS_PAGES, MS)
    for key = 1, 3 do assert.equal(200, (nodes[1]:post("/shelf/6/put", { key = key, value = 1 }))) end
    local function aging() return (select(2, nodes[1]:post("/shelf/6/aging", {}))) end
    assert.equal(0, aging())
    os.remove(fault)
    assert_whole()
    eventually(function() return aging() > 0 end, MS)
  end)

  it("costs a single node nothing if an index stays unreadable", function()
    serve(1)
    refuse_reads(nodes[1], "parts_of_child")
    assert_whole()
    assert.matches("is repaired", nodes[1].process.errors)
  end)

  it("is reported if it keeps an erasure from clearing a page", function()
    serve(1)
    assert.equal(200, (nodes[1]:post("/shelf/guest/put", { key = 1, value = 1 })))
    local among_other_rows = first_page(nodes[1], "parts") + SHELVES * ROWS // 20 * damaged.PAGE
    refuse_page(nodes[1], among_other_rows)
    assert.equal(200, (nodes[1]:post("/shelf/guest/erase", {})))
    nodes[1].process:expect_error("may keep remains of deleted data", MS)
  end)

  it("keeps a single node from starting without a state", function()
    serve(1)
    nodes[1].process:kill()
    local fault = refuse_reads(nodes[1], "children")
    assert_refused(nodes[1])
    os.remove(fault)
    nodes[1]:start():await_ready()
    assert_whole()
  end)

  it("is repaired at a start if the first page stays unreadable, once all other members run", function()
    serve(3)
    for i = 1, 2 do nodes[i].process:kill() end
    refuse_reads(nodes[1])
    assert_refused(nodes[1])
    nodes[2]:start()
    nodes[1]:start():await_ready()
    assert_whole()
  end)

  it("keeps its files at a start if the disk with the other copies was replaced", function()
    serve(3)
    for i = 7, 40 do nodes[1]:post(("/shelf/%d/put"):format(i), { key = 1, value = 1 }) end -- so each pair has some
    for i = 1, 2 do shell("kill -STOP %d", nodes[i].process.pid) end
    for i = 1, 2 do nodes[i].process:kill() end
    shell("mv %s/* %s", nodes[2].storage, folders.new())
    nodes[2]:start()
    local fault = refuse_reads(nodes[1], "children")
    assert_refused(nodes[1])
    os.remove(fault)
    nodes[1]:start():await_ready()
    assert_whole()
  end)

  it("makes only one node give up its copy if both refuse reads", function()
    serve(2)
    local errors = { refuse_reads(nodes[1], "parts"), refuse_reads(nodes[2], "parts") }
    command(nodes[1], "verify")
    eventually(function()
      local logs = nodes[1].process.errors .. nodes[2].process.errors
      return logs:find "has new files" and logs:find(KEEPS_PAGES), logs
    end, MS)
    for _, fault in ipairs(errors) do os.remove(fault) end
    assert_whole()
  end)

  it("is repaired with room for only one more copy of the database", function()
    local problem = network.missing() -- a mount namespace needs the same rights
    if problem then return pending(problem) end
    serve(2)
    local node, files = nodes[1], folders.new()
    for i = 1, 2 do nodes[i].process:kill() end
    damaged.overwrite(node.database, first_page(node, "parts"), ("\0"):rep(damaged.PAGE))
    local size = uv.fs_stat(node.database).size * 5 // 2
    shell("mv %s/* %s", node.storage, files)
    local script = ('mount -t tmpfs -o size=%d,mode=700 tmpfs "$0" && cp -p %s/* "$0" && exec "$@"'):format(size, files)
    node.within = { "env", "LD_PRELOAD=", "unshare", "-m", "sh", "-c", script, node.storage, table.unpack(node.within) }
    for i = 1, 2 do nodes[i]:start() end
    assert_whole()
    assert.matches("needs their room", node.process.errors)
  end)
end)
