-- Runs every command of doc/guide/production.md. The hosts are addresses of the loopback interface, each with a folder.
-- timeout: 400
local uv = require "luv"
local folders = require "spec.support.folders"
local free_ports = require "spec.support.free_ports"
local gateway = require "spec.app.support.gateway"
local os_process = require "spec.support.os_process"
local servers = require "spec.support.servers"

local MS, WALLETS = 120000, 12

local BLOCKS = {}
do
  local next_block = folders.read "doc/guide/production.md":gmatch "```%w+\n(.-)```"
  local names = "secrets environment serve await backup nightly restore archive find undo recover resume forget " ..
    "serve_pg ready"
  for name in names:gmatch "%S+" do
    BLOCKS[name] = assert(next_block())
  end
  assert(not next_block(), "the page has a command without a test")

  local linked = folders.read "doc/operations/postgresql.md":gsub(" shop\n", " postgresql://database\n")
  BLOCKS.dump = assert(linked:match "\n    (pg_dump [^\n]+)")
  BLOCKS.restore_pg = assert(linked:match "\n    (psql [^\n]+)")
end

describe("the set-up for production", function()
  local dir, ports, nodes, postgres, url

  local function start(host, command)
    local script = (BLOCKS.environment:gsub("IP=10%.0%.0%.1", "IP=10.0.0." .. host) .. command)
      :gsub("10%.0%.0%.", "127.0.0.")
      :gsub(":(%d+)", { ["7000"] = ":" .. ports[4], ["8080"] = ":" .. ports[5], ["7070"] = ":" .. ports[host] })
      :gsub("/etc/auction", "."):gsub("/var/lib", "host" .. host):gsub("/backup", "host" .. host)
      :gsub("sftp:%S+", "vault")
      :gsub("postgresql://%S+", url or "")
    local env = { PATH = uv.cwd() .. "/lua/bin:" .. os.getenv "PATH", no_proxy = "*", RESTIC_CACHE_DIR = dir }
    if not command:find "phub %l" then env.LD_PRELOAD = false end
    return gateway.own(os_process.start("/bin/bash", { args = { "-ec", script }, cwd = dir, env = env }))
  end

  local function run(host, command)
    local process = start(host, command)
    assert.same({ code = 0 }, process:wait(MS), command .. process.out .. process.errors)
    return process.out
  end

  local function serve(...)
    for _, host in ipairs { ... } do nodes[host] = start(host, "exec " .. (url and BLOCKS.serve_pg or BLOCKS.serve)) end
    for _, host in ipairs { ... } do
      nodes[host]:expect("^Serving", MS)
      run(host, BLOCKS.await)
    end
  end

  local function stop(...)
    for _, host in ipairs { ... } do
      nodes[host]:signal "term"
      assert.same({ code = 143 }, nodes[host]:wait(MS), nodes[host].errors)
    end
  end

  -- Adds 1 to each wallet, and checks the new balances.
  local function deposit(expected)
    local client = gateway.at(ports[5], folders.read(dir .. "/secret"):match "%x+")
    for i = 1, WALLETS do
      assert.equal(200, (client:post("/wallet/" .. i .. "/deposit", { amount = 1 })))
      assert.same({ balance = expected }, (select(2, client:get("/wallet/" .. i))))
    end
  end

  local function deploy()
    for host = 1, 3 do
      stop(host)
      serve(host)
    end
  end

  before_each(function()
    dir, ports, nodes, postgres, url = folders.new(), free_ports(5), {}, nil, nil
    folders.write(dir .. "/auction.lua", folders.read "doc/guide/tutorial.md":match "```lua\n(.-)```")
    run(1, "mkdir host1 host2 host3\n" .. BLOCKS.secrets)
  end)
  after_each(function()
    if postgres then postgres:stop() end
    gateway.finish()
  end)

  it("with directories keeps all states through a deploy, a restore, new disks and a removal", function()
    serve(1, 2, 3)
    run(1, BLOCKS.ready)
    deposit(1)
    deploy()
    deposit(2)
    run(1, BLOCKS.backup)
    run(1, "echo secret > restic-password; restic -r vault -p restic-password init")
    assert.matches("snapshot %x+ saved", run(1, BLOCKS.nightly))
    for host = 2, 3 do run(host, "cp host1/monday.phub /backup") end
    deposit(3)
    stop(1, 2, 3)
    for host = 1, 3 do run(host, BLOCKS.restore) end
    serve(1, 2, 3)
    deposit(3)
    for host = 1, 3 do
      nodes[host]:kill()
      run(host, "rm -r /var/lib/auction")
      serve(host)
    end
    deposit(4)
    local serve_two = BLOCKS.serve:gsub(",10%.0%.0%.3:7000", ""):gsub("%-%-cluster%-size 3", "--cluster-size 2")
    for host = 1, 2 do
      stop(host)
      nodes[host] = start(host, "exec " .. serve_two)
      nodes[host]:expect("^Serving", MS)
      assert.not_matches("warning", run(host, BLOCKS.await))
    end
    stop(3)
    run(1, BLOCKS.forget)
    assert.matches("warning: hub actors: has only the 2 nodes", run(1, BLOCKS.await))
    deposit(5)
  end)

  local function take_point()
    local archiver = start(1, "exec " .. BLOCKS.archive)
    archiver:expect("is archived", MS)
    archiver:signal "term"
    assert.same({ code = 143 }, archiver:wait(MS), archiver.errors)
    return archiver.out:match "archived at (%S+):"
  end

  local function undo_bad_script()
    local before = take_point()
    run(1, "phub call wallet:1 deposit 100; phub call wallet:2 deposit 1; phub stop wallet:3 --yes\n" ..
      "phub each wallet balance=2 --delete --yes; phub call wallet:new deposit 1")
    run(1, (BLOCKS.find:gsub("14:0%d", { ["14:04"] = before, ["14:07"] = take_point() })))
    assert.equal("changed wallet:1\ndeleted wallet:2\ndeleted wallet:3\ncreated wallet:new\n",
      folders.read(dir .. "/victims.txt"))
    run(1, (BLOCKS.undo:gsub("14:04", before .. " --yes")))
  end

  it("with an archive undoes a bad script, and survives the loss of all nodes", function()
    serve(1, 2, 3)
    deposit(1)
    undo_bad_script()
    deposit(2)
    take_point()
    for host = 1, 3 do nodes[host]:kill() end
    for host = 2, 3 do run(host, "cp -r host1/archive /backup") end
    for host = 1, 3 do run(host, "rm -r /var/lib/auction\n" .. BLOCKS.recover) end
    serve(1, 2, 3)
    deposit(3)
    run(1, BLOCKS.resume)
    take_point()
  end)

  it("with PostgreSQL keeps all states through a bad script, a deploy and a restore", function()
    postgres = servers.postgres()
    url = postgres:create "auction"
    serve(1, 2, 3)
    deposit(1)
    undo_bad_script()
    deploy()
    run(1, BLOCKS.dump)
    deposit(2)
    stop(1, 2, 3)
    run(1, BLOCKS.restore_pg)
    serve(1, 2, 3)
    deposit(2)
  end)
end)
