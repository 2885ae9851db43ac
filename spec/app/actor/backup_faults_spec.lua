-- skip: thread valgrind (real nodes)
-- Backups while disks are bad or nodes are away. core/hub/durable/test/test_backup.c has the races.
local backup_file = require "phub.backup.format.file"
local phub = require "phub"
local testing = require "phub.testing"
local damaged = require "spec.app.support.damaged"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local free_ports = require "spec.support.free_ports"
local gateway = require "spec.app.support.gateway"
local os_process = require "spec.support.os_process"

local MS, SHELVES, ROWS, ROW_BYTES = gateway.MS, 6, 40, 100

local APP = [[
  local process = require "phub".process
  dofile "spec/app/support/shelves.lua"
  local actor = require "phub.actor"
  local start = actor.start
  function actor.start(options)
    options.storage = { path = options.storage, sync = os.getenv "SYNC" }
    return start(options)
  end
  process.spawn(function()
    while not loadfile(os.getenv "SCRIPT") do process.sleep(100) end
    dofile(os.getenv "SCRIPT")
  end)
]]

describe("a backup", function()
  local nodes, file

  before_each(function() file = folders.new() .. "/backup" end)
  after_each(gateway.finish)

  local function command(node, ...)
    local process = gateway.phub({ ... }, { env = { PHUB_NODE = node.name } })
    return process:wait(MS).code, process.out .. process.errors
  end

  local function fill(node)
    for i = 1, SHELVES do
      assert.equal(200, (node:post(("/shelf/%d/fill"):format(i), { name = "log", count = ROWS, bytes = ROW_BYTES })))
    end
  end

  local function serve(count, sleep_after, sync)
    local addresses = {}
    local app = folders.new() .. "/app.lua"
    folders.write(app, APP)
    nodes = {}
    for i, port in ipairs(free_ports(count)) do addresses[i] = "127.0.0.1:" .. port end
    for i, address in ipairs(addresses) do
      local storage, script = folders.new(), ("%s.%d"):format(app, i)
      nodes[i] = gateway.serve(app, {
        secret = gateway.SECRET, storage = storage,
        within = { "env", "SHELF_SLEEP_AFTER=" .. sleep_after, "SCRIPT=" .. script, "SYNC=" .. (sync or "always") },
        args = { "--listen", address, "--join", table.concat(addresses, ","), "--cluster-size", tostring(count) },
      })
      nodes[i].storage = storage
      nodes[i].script = script
    end
    for _, node in ipairs(nodes) do node:await_ready() end
    fill(nodes[1])
  end

  local function run_on(node, code)
    folders.write(node.script .. ".new", code)
    assert(os.rename(node.script .. ".new", node.script))
  end

  local function await_sleep()
    local all_sleep = ('phub_hub_sleeping_children{hub="actors"} %d\n'):format(SHELVES)
    eventually(function() return nodes[1]:metrics():find(all_sleep, 1, true) end, MS)
  end

  local function zero_page(node, table_name, order)
    local path = node.storage .. "/hub.db"
    local offset = damaged.leaf(path, table_name, ("ORDER BY path %s LIMIT 1"):format(order))
    damaged.overwrite(path, offset, ("\0"):rep(damaged.PAGE))
  end

  local function back_up(node, fills)
    local code, text = command(node, "backup", file)
    assert.equal(0, code, text)
    local _, rows = assert(backup_file.read(file)).entries:gsub(("x"):rep(ROW_BYTES), "")
    assert.equal(fills * SHELVES * ROWS, rows)
    return text
  end

  it("is complete with a bad page among the rows on each of two disks, and reports both", function()
    serve(2, 1000)
    await_sleep()
    zero_page(nodes[1], "parts", "ASC")
    zero_page(nodes[2], "parts", "DESC")
    local text = back_up(nodes[1], 1)
    for _, node in ipairs(nodes) do
      assert.matches(node.name .. ": hub.db: the record of the child shelf:", text, 1, true)
      node.process:expect_error("a backup has found its storage damaged", MS)
    end
  end)

  for what, table_name in pairs { heads = "children", ["rows of actors that are awake"] = "parts" } do
    it("is complete with a bad page among the " .. what, function()
      serve(3, 600000)
      local has_rows = damaged.query(nodes[1].storage .. "/hub.db", "SELECT count(*) FROM parts") ~= "0\n"
      local node = has_rows and nodes[1] or nodes[2]
      back_up(node, 1) -- Afterwards no write is pending that could replace the page.
      zero_page(node, table_name, "ASC")
      back_up(node, 1)
      node.process:expect_error("damaged", MS)
    end)
  end

  it("has the writes that a full disk has missed, and names its node", function()
    serve(3, 600000)
    assert.equal(0, os_process.sh(("prlimit --pid %d --fsize=1"):format(nodes[2].process.pid)).code)
    fill(nodes[1])
    assert.equal(200, (nodes[1]:post("/shelf/new/put", { key = 1, value = 1 }))) -- Every voter stores the claim.
    local text = back_up(nodes[2], 2)
    assert.matches(nodes[2].name:gsub("%p", "%%%0") .. ": [^\n]*storage_full", text)
  end)

  for _, case in ipairs { { size = 1, full = 1 }, { size = 3, full = 2 }, { size = 3, full = 3 } } do
    it(("has all acknowledged writes if %d of %d disks are full"):format(case.full, case.size), function()
      serve(case.size, 600000)
      for i = 1, case.full do
        assert.equal(0, os_process.sh(("prlimit --pid %d --fsize=1"):format(nodes[i].process.pid)).code)
      end
      for i = 1, case.full do
        run_on(nodes[i], 'require "phub.core".hub_verify "actors"') -- which writes
        nodes[i].process:expect_error("cannot be written", MS)
      end
      local text = back_up(nodes[1], 1)
      assert.matches(nodes[1].name:gsub("%p", "%%%0") .. ": [^\n]*full", text)
      for _, node in ipairs(nodes) do node.process:kill() end
    end)
  end

  for _, size in ipairs { 1, 3 } do
    it(("has the writes that only the memory of %d nodes has, with sync = interval"):format(size), function()
      serve(size, 600000, "interval")
      back_up(nodes[1], 1)
      for _, node in ipairs(nodes) do
        assert.equal(0, os_process.sh(("prlimit --pid %d --fsize=1"):format(node.process.pid)).code)
      end
      local status = nodes[1]:post("/shelf/1/put", { key = 1, value = "only in memory" })
      back_up(nodes[1], 1)
      assert.truthy(backup_file.read(file).entries:find("only in memory", 1, true), status)
      for _, node in ipairs(nodes) do node.process:kill() end
    end)
  end

  it("fails while only an emptied and an outdated node are back", function()
    serve(3, 600000)
    nodes[2].process:kill()
    nodes[1].process:expect_error("is down", MS) -- or a call may still go there, and fail with `noconnection`
    fill(nodes[1])
    for _, i in ipairs { 1, 3 } do nodes[i].process:kill() end
    assert.equal(0, os_process.sh("rm -r " .. nodes[1].storage).code)
    for i = 1, 2 do nodes[i]:start() end
    local code, text = command(nodes[2], "backup", file, "--timeout", "2")
    assert.equal(1, code, text)
    nodes[3]:start():await_ready()
    back_up(nodes[2], 2)
  end)

  it("leaves out a restored node that the cluster refuses, and names it", function()
    serve(3, 600000)
    back_up(nodes[1], 1)
    fill(nodes[1])
    nodes[3].process:kill()
    assert.equal(0, os_process.sh("rm -r " .. nodes[3].storage).code)
    assert.equal(0, (command(nodes[3], "restore", file, "--storage", nodes[3].storage)))
    nodes[3]:start()
    nodes[1].process:expect_error("is refused", MS)
    assert.matches(nodes[3].name .. ": is no member", back_up(nodes[1], 2), 1, true)
    assert.equal(1, (command(nodes[3], "backup", file, "--timeout", "0")))
  end)

  it("leaves out a stalled member, and names it", function()
    serve(3, 600000)
    run_on(nodes[2], ("assert(os.execute 'mkfifo %s.fifo'); io.open '%s.fifo'"):format(file, file))
    nodes[2].process:expect_error("has been blocked", MS)
    assert.matches(nodes[2].name .. ": does not answer", back_up(nodes[1], 1), 1, true)
    nodes[2].process:kill()
  end)

  describe("with slow disks", function()
    local function slow_down(node)
      run_on(node, [[
        local core = require "phub.core"
        local flush, is_flushed, due = core.backup_flush, core.backup_flushed, nil
        function core.backup_flush(hub)
          due = core.now() + 1000
          flush(hub)
        end
        function core.backup_flushed(hub) return core.now() >= due and is_flushed(hub) end
        io.stderr:write "slowed down\n"
      ]])
      node.process:expect_error("slowed down", MS)
    end

    it("waits for them only if it needs them", function()
      serve(3, 600000)
      slow_down(nodes[1])
      assert.matches(nodes[1].name .. ": the disk is too slow", back_up(nodes[1], 1), 1, true)
      slow_down(nodes[2])
      slow_down(nodes[3])
      assert.matches("with a longer pause", back_up(nodes[1], 1))
    end)
  end)

  it("keeps a node's snapshot open for as long as the command lives", function()
    local storage = folders.new()
    local cluster <close> = testing.cluster { nodes = 1, timeout = 1000000 }
    local results = cluster[1]:run(function()
      local ask, backup_session = require "phub.peer.ask", require "phub.backup.client.session"
      _G.assert(phub.start_link { hub_id = "h", storage = storage })
      phub.process.sleep(1000)
      local link = { ask = function(_, question, _, each) return ask.answer(question, each) end }
      local remote = _G.assert(backup_session.open(link))
      _G.assert(remote:ask("snapshot", remote.id, remote.plan))
      phub.process.sleep(300000)
      local part = remote:read(phub.node.self())
      remote.is_closed = true -- as if the command had died
      phub.process.sleep(100000)
      local _, err = remote:read(phub.node.self())
      return { type(part), err.code }
    end)
    assert.same({ "string", "timeout" }, results)
  end)
end)
