-- skip: thread valgrind (real nodes)
-- The command `phub verify`.
-- quick: phub verify
local json = require "phub.json"
local damaged = require "spec.app.support.damaged"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local free_ports = require "spec.support.free_ports"
local gateway = require "spec.app.support.gateway"
local os_process = require "spec.support.os_process"

local MS, SHELVES = gateway.MS, 6

local function shell(command, ...)
  local result, out = os_process.sh("LD_PRELOAD= " .. command:format(...))
  assert.equal(0, result.code)
  return out
end

local function serve(count)
  local nodes, addresses = {}, {}
  for i, port in ipairs(free_ports(count)) do addresses[i] = "127.0.0.1:" .. port end
  for i, address in ipairs(addresses) do
    local storage = folders.new()
    nodes[i] = gateway.serve("spec/app/support/shelves.lua", {
      secret = gateway.SECRET, storage = storage, within = { "env", "SHELF_SLEEP_AFTER=1000" },
      args = { "--listen", address, "--join", table.concat(addresses, ","), "--cluster-size", tostring(count) },
    })
    nodes[i].database = storage .. "/hub.db"
  end
  for _, node in ipairs(nodes) do node:await_ready() end
  for i = 1, SHELVES do
    assert.equal(200, (nodes[1]:post(("/shelf/%d/fill"):format(i), { name = "log", count = 40, bytes = 100 })))
  end
  local all_sleep = ('phub_hub_sleeping_children{hub="actors"} %d\n'):format(SHELVES)
  eventually(function() return nodes[1]:metrics():find(all_sleep, 1, true) end, MS)
  return nodes
end

local function run(node, ...)
  local process = gateway.phub({ ... }, { env = { PHUB_NODE = node.name } })
  return process:wait(MS).code, process.out, process.errors
end

local function zero_rows(node)
  damaged.overwrite(node.database, damaged.leaf(node.database, "parts", "LIMIT 1 OFFSET 9"), ("\0"):rep(damaged.PAGE))
end

-- A backup leaves the file alone, and all commands that read the incomplete one give the warning.
local function assert_incomplete(node, file, warning)
  local before, incomplete = folders.read(file), file .. ".incomplete"
  for _, step in ipairs {
    { code = 1, "backup", file },
    { code = 1, "verify", incomplete },
    { code = 0, "check", "--from", incomplete, "spec/app/support/shelves.lua" },
    { code = 0, "restore", incomplete, "--storage", folders.new() },
    { code = 0, "restore", incomplete, "--replace", "--yes", "--only", "shelf:1" },
  } do
    local code, _, errors = run(node, table.unpack(step))
    assert.equal(step.code, code, errors)
    assert.matches(warning, errors)
  end
  assert.is_true(before == folders.read(file))
end

describe("phub verify", function()
  after_each(gateway.finish)

  it("repairs a bad page from the other node, as soon as the disk has room", function()
    local nodes = serve(2)
    local code, out = run(nodes[1], "verify")
    assert.equal(0, code, out)
    assert.equal(2, (select(2, out:gsub(" 6 +intact", ""))))

    zero_rows(nodes[2])
    shell("prlimit --pid %d --fsize=30000:", nodes[2].process.pid)
    code, out = run(nodes[1], "verify", "--timeout", "1.5")
    assert.equal(1, code, out)
    assert.matches("no progress: the node", out)
    shell("prlimit --pid %d --fsize=unlimited:", nodes[2].process.pid)
    code, out = run(nodes[1], "verify", "--json")
    assert.equal(0, code, out)
    assert.equal(2, #json.decode(out))
    assert.equal("ok\n", shell("sqlite3 -cmd '.timeout 20000' %s 'PRAGMA integrity_check'", nodes[2].database))
    assert.matches('phub_hub_storage_damage_total{hub="actors"} [1-9]', nodes[2]:metrics())
    assert.matches('phub_hub_verification_age_seconds{hub="actors"} %d', nodes[2]:metrics())

    zero_rows(nodes[1])
    code, out = run(nodes[2], "verify")
    assert.equal(0, code, out)
    assert.matches("repaired", out)
    for i = 1, SHELVES do
      assert.equal(40, select(2, nodes[1]:post(("/shelf/%d/sum"):format(i), { name = "log" })).count)
    end
  end)

  it("fails for a lost state until the loss is accepted, and for an absent member unless it is named", function()
    local nodes = serve(3)
    local node, file = nodes[1], folders.new() .. "/backup"
    assert.equal(0, (run(node, "backup", file)))
    for _, each in ipairs(nodes) do
      shell("sqlite3 -cmd '.timeout 20000' %s %q", each.database,
        "UPDATE children SET bundle = zeroblob(length(bundle)) WHERE CAST(id AS TEXT) = 'shelf:2'")
    end
    for _, name in ipairs { "verify", "status" } do
      local code, out = run(node, name)
      assert.equal(1, code, out)
      assert.matches("may have lost acknowledged writes", out)
    end
    assert.equal(0, (run(node, "ready", "--wait", "30")))
    assert_incomplete(node, file, "shelf:2 may have lost acknowledged writes")
    assert.equal(0, (run(node, "verify", "--accept-loss")))
    assert.equal(0, (run(node, "backup", file)))
    eventually(function() return run(node, "status") == 0 end, MS)

    shell("kill -9 %d", nodes[3].process.pid)
    eventually(function() return node:metrics():find('phub_hub_nodes{hub="actors"} 2', 1, true) end, MS)
    local code, out = run(node, "verify")
    assert.equal(1, code, out)
    assert.equal(nodes[3].name, out:match "(%S+) +%- +absent")
    assert.equal(0, (run(node, "verify", "--without", nodes[3].name)))
    assert.equal(0, (run(node, "forget", nodes[3].name)))
    eventually(function() return run(node, "verify") == 0 end, MS)
  end)

  it("fails for damage without a replica until the actor is given up, and checks a backup", function()
    local node, file = serve(1)[1], folders.new() .. "/backup"
    assert.equal(0, (run(node, "backup", file)))
    assert.matches("is intact", (select(2, run(node, "verify", file))))
    assert.matches("no reachable node has a storage", (select(3, run(node, "verify", "--hub", "other"))))
    assert.equal(2, (run(node, "verify", "--timeout", "soon")))
    shell("sqlite3 -cmd '.timeout 20000' %s %q", node.database,
      "DELETE FROM parts WHERE child = (SELECT number FROM children WHERE CAST(id AS TEXT) = 'shelf:2')")
    local code, out = run(node, "verify")
    assert.equal(1, code)
    assert.matches("damaged: copies without a replica: 1", out)
    assert_incomplete(node, file, "shelf:2 is missing")
    local status, body = node:post("/shelf/2/sum", { name = "log" })
    assert.equal(503, status)
    assert.matches("shelf:2", json.encode(body))
    local function restore() return run(node, "restore", file, "--replace", "--yes", "--only", "shelf:2") end
    assert.matches("`phub stop shelf:2`.*keys and receipts", (select(3, restore())))
    assert.equal(0, (run(node, "stop", "shelf:2", "--yes")))
    assert.not_matches("damaged records", (select(2, run(node, "status"))))
    assert.equal(0, (restore()))
    assert.equal(0, (run(node, "backup", file)))
    assert.equal(0, (run(node, "verify")))
  end)
end)
