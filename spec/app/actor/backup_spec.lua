-- skip: thread valgrind (real nodes and PostgreSQL)
-- `phub backup` and `phub restore`, on real nodes with each storage.
local backup_file = require "phub.backup.format.file"
local dkjson = require "dkjson"
local uv = require "luv"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local free_ports = require "spec.support.free_ports"
local gateway = require "spec.app.support.gateway"
local servers = require "spec.support.servers"

local BANK, SAMPLE, MS = "spec/app/support/bank.lua", "spec/app/samples/backup-1/bank.phub", gateway.MS
local ACCOUNTS, CLIENTS = 12, 8

describe("phub backup and phub restore", function()
  local postgres, databases, dir = nil, 0, nil

  before_each(function() dir = folders.new() end)
  after_each(function()
    if postgres then postgres:stop() end
    postgres = nil
    gateway.finish()
  end)

  local function new_database()
    postgres, databases = postgres or servers.postgres(), databases + 1
    return postgres:create("bank" .. databases)
  end

  local function begin(node, ...)
    return gateway.phub({ ... }, { env = { PHUB_NODE = node and node.name or false } })
  end

  local function phub(node, ...)
    local process = begin(node, ...)
    return process:wait(MS).code, process.out .. process.errors
  end

  local function succeed(node, ...)
    local code, text = phub(node, ...)
    assert.equal(0, code, text)
    return text
  end

  local function refuse(pattern, node, ...)
    local code, text = phub(node, ...)
    assert.equal(1, code, text)
    assert.matches(pattern, text)
  end

  -- One node for each storage.
  local function serve(storages, ...)
    local nodes, addresses = {}, {}
    for i, port in ipairs(free_ports(#storages)) do addresses[i] = "127.0.0.1:" .. port end
    for i, storage in ipairs(storages) do
      nodes[i] = gateway.serve(BANK, { secret = gateway.SECRET, storage = storage, within = { "env", ... }, args = {
        "--listen", addresses[i], "--join", table.concat(addresses, ","), "--cluster-size", tostring(#storages),
      } })
    end
    for _, node in ipairs(nodes) do node:await_ready() end
    return nodes
  end

  local function storages_of(kind, count)
    local storages, url = {}, kind == "PostgreSQL" and new_database()
    for i = 1, count do storages[i] = url or folders.new() .. "/actors" end
    return storages
  end

  local function kill(nodes)
    for _, node in ipairs(nodes) do node.process:kill() end
  end

  local function transfer(id, how)
    local from, to = "a" .. id * 7 % ACCOUNTS, "a" .. id // 2 % ACCOUNTS
    return { path = how == "wire" and "/order/" .. id .. "/wire" or ("/account/%s/%s"):format(from, how),
      body = { id = id, from = from, to = to, amount = id % 50 + 1 }, headers = { ["Idempotency-Key"] = "k" .. id } }
  end

  local function send(node, call) return node:connect():send("POST", call.path, call.body, call.headers) end

  local function make(node, call)
    local status, reply = node:post(call.path, call.body, call.headers)
    assert.equal(200, status, dkjson.encode(reply))
    call.reply = reply
    return call
  end

  -- Keeps transfers under way on these nodes until `is_over`, and leaves the last ones running.
  local function load(bank, nodes, is_over)
    repeat
      for i = 1, CLIENTS do
        local client = bank.clients[i]
        if client and client.connection:has_input() then
          local status, reply = client.connection:response()
          client.connection:close()
          client.call.reply = reply
          if status == 200 then table.insert(bank.answered, client.call) end
          client = nil
        end
        if not client then
          bank.last = bank.last + 1
          local call = transfer(bank.last, ({ "pay", "wire", "pay_later" })[bank.last % 3 + 1])
          bank.clients[i] = { call = call, connection = send(nodes[bank.last % #nodes + 1], call) }
        end
      end
      uv.run "nowait"
      uv.sleep(5)
    until is_over()
  end

  local function load_for(bank, nodes, transfers)
    local goal, deadline = #bank.answered + transfers, os.time() + MS // 1000
    load(bank, nodes, function() return #bank.answered >= goal or os.time() > deadline end)
    assert.is_true(#bank.answered >= goal, "the bank does not answer")
  end

  -- `fault` happens while the command starts.
  local function back_up(bank, nodes, file, fault)
    local answered = table.move(bank.answered, 1, #bank.answered, 1, {})
    local command = begin(nodes[1], "backup", file)
    if fault then fault() end
    load(bank, nodes, function() return command.result end)
    assert.same({ code = 0 }, command:wait(MS), command.errors)
    assert.matches("^hub actors is backed up to .*: %d+ children, %d+ saved states", command.out)
    assert.matches("reading from " .. nodes[1].name, command.errors, 1, true)
    assert.equal("600", ("%o"):format(uv.fs_stat(file).mode & 511))
    return { file = file, answered = answered }
  end

  local function audit(node)
    local total, lines = 0, {}
    for i = 0, ACCOUNTS - 1 do
      local status, account = node:post("/account/a" .. i .. "/audit")
      if status ~= 200 then return nil, dkjson.encode(account) end
      assert.equal(account.balance, account.booked)
      total, lines[i + 1] = total + account.balance, account.balance
    end
    return total, table.concat(lines, " ")
  end

  -- The sum is right only when no money is on its way, or if errors cancel out; so it has to stay.
  local function await_all_money(node)
    local previous
    eventually(function()
      local total, balances = audit(node)
      local is_settled = total == ACCOUNTS * 1000 and balances == previous
      previous = balances
      return is_settled, ("%s: %s"):format(total, balances)
    end, MS)
    return previous
  end

  local function check_bank(nodes, answered)
    local balances = await_all_money(nodes[1])
    for i, call in ipairs(answered) do
      local status, reply = nodes[i % #nodes + 1]:post(call.path, call.body, call.headers)
      assert.same({ 200, call.reply }, { status, reply })
    end
    assert.equal(balances, (select(2, audit(nodes[#nodes]))))
    assert.equal(1500, select(2, nodes[1]:post "/account/large/audit").filler)
    assert.equal(ACCOUNTS + 1, #select(2, nodes[1]:post("/_find/account", { limit = 100 })).rows)
    for _, node in ipairs(nodes) do assert.not_matches("error", node.process.errors) end
  end

  for _, case in ipairs {
    { from = "directories", to = { { "PostgreSQL", 2 }, { "directories", 2 } } },
    { from = "PostgreSQL", to = { { "directories", 4 }, { "PostgreSQL", 1 } } },
  } do
    it(("keep all money of a bank with %s, under load and with faults"):format(case.from), function()
      local bank, gate = { clients = {}, answered = {}, last = 0 }, dir .. "/gate"
      folders.write(gate, "")
      local nodes = serve(storages_of(case.from, 3), "BANK_GATE=" .. gate)
      assert.equal(200, (nodes[1]:post("/account/large/fill", { count = 1500 })))
      local half_done = transfer(0, "wire")
      half_done.body.to = "a1"
      send(nodes[1], half_done)
      eventually(function() return select(2, nodes[1]:post "/account/a0/audit").balance == 999 end, MS)
      load_for(bank, nodes, 40)
      nodes[3].process:kill()
      load_for(bank, { nodes[1], nodes[2] }, 10)
      table.insert(nodes[3].within, "BANK_SLOW_NODE=1")
      nodes[3]:start():await_ready()
      load_for(bank, nodes, 20)
      local backups = { back_up(bank, nodes, dir .. "/1.phub") }
      load_for(bank, nodes, 10)
      backups[2] = back_up(bank, { nodes[1], nodes[3] }, dir .. "/2.phub", function() nodes[2].process:kill() end)
      load_for(bank, { nodes[1], nodes[3] }, 10)
      assert.same({ "1.phub", "2.phub", "gate" }, folders.names(dir))
      kill(nodes)

      for i, target in ipairs(case.to) do
        local file, answered = backups[i].file, backups[i].answered
        nodes = serve(storages_of(table.unpack(target)))
        assert.matches("hub actors is restored to 2", succeed(nodes[#nodes], "restore", file))
        check_bank(nodes, answered)
        refuse("needs an empty cluster", nodes[1], "restore", file)
        kill(nodes)
      end
    end)
  end

  -- The sample has a payment that waits for its timer, and a transfer that is half done.
  local function check_sample(nodes)
    eventually(function()
      local total, balances = audit(nodes[1])
      return total and balances:find "^1001 1005 1000 1000 1000 1000 1000 998 1000 996 1000 1000$", balances
    end, MS)
    local balances = select(2, audit(nodes[1]))
    assert.equal(998, make(nodes[#nodes], transfer(1, "pay")).reply)
    assert.equal(balances, (select(2, audit(nodes[1]))))
  end

  for kind, count in pairs { directories = 3, PostgreSQL = 1 } do
    it(("restore format 1 into %s before the nodes start"):format(kind), function()
      local storages = storages_of(kind, count)
      for _, storage in ipairs(storages) do succeed(nil, "restore", SAMPLE, "--storage", storage) end
      refuse("storage_in_use", nil, "restore", SAMPLE, "--storage", storages[1])
      check_sample(serve(storages))
    end)
  end

  for _, kind in ipairs { "directories", "PostgreSQL" } do
    it(("show the time of the last backup with %s on each node, also after a restart"):format(kind), function()
      local nodes, file = serve(storages_of(kind, 2)), dir .. "/bank.phub"
      local function check_time(expected)
        for _, node in ipairs(nodes) do
          assert.equal(expected, eventually(function()
            return tonumber(node:metrics():match '\nphub_hub_last_backup_timestamp_seconds{hub="actors"} (%d+)' or "")
          end, MS))
        end
      end
      refuse("No such file", nodes[1], "backup", dir .. "/missing/file")
      check_time(0)
      assert.not_matches("not recorded", succeed(nodes[1], "backup", file))
      local time = assert(backup_file.read(file)).time
      check_time(time)
      kill(nodes)
      for _, node in ipairs(nodes) do node:start() end
      check_time(time)
    end)
  end

  it("admit an empty node, and tell a node that is restored too late what to do", function()
    local storages = storages_of("directories", 3)
    for i = 2, 3 do succeed(nil, "restore", SAMPLE, "--storage", storages[i]) end
    local nodes = serve(storages)
    check_sample(nodes)
    nodes[1].process:kill()
    assert(os.rename(storages[1], dir .. "/old"))
    succeed(nil, "restore", SAMPLE, "--storage", storages[1])
    nodes[1]:start().process:expect_error("restored from a backup, and is refused.*with an empty directory", MS)
    refuse("its directory was restored from a backup", nodes[1], "status")
    check_sample { nodes[2], nodes[3] }
  end)

  it("keep restored data through a crash of all nodes", function()
    local nodes = serve(storages_of("directories", 3))
    succeed(nodes[1], "restore", SAMPLE)
    kill(nodes)
    for _, node in ipairs(nodes) do node:start() end
    check_sample(nodes)
  end)

  it("refuse a file that is damaged, cut or foreign, and change nothing", function()
    local nodes, bytes, file = serve(storages_of("directories", 1)), folders.read(SAMPLE), dir .. "/file"
    local middle = #bytes // 2
    for _, case in ipairs {
      { "", "cut off" },
      { bytes:sub(1, middle), "cut off" },
      { bytes:sub(1, -53), "cut off" }, -- at the end of a block
      { bytes:sub(1, -2), "cut off" },
      { bytes .. "\n", "damaged" },
      { bytes:sub(1, middle - 1) .. string.char(bytes:byte(middle) ~ 1) .. bytes:sub(middle + 1), "checksum is wrong" },
      { bytes:sub(1, 15) .. "\5" .. bytes:sub(17), "has format 5, and this release reads formats up to 4" },
      { folders.read "spec/samples/storage-3/hub.db", "database of one node" },
      { '{"id": "account:a0", "state": {}}', "no file of phub backup" },
    } do
      folders.write(file, case[1])
      refuse(case[2], nodes[1], "restore", file)
      refuse(case[2], nil, "verify", file)
    end
    assert.matches("is intact: hub actors at 2.*, %d+ children", succeed(nil, "verify", SAMPLE))
    assert.equal("actors", dkjson.decode(succeed(nil, "verify", SAMPLE, "--json")).hub)
    refuse("no file of phub backup", nil, "restore", file, "--storage", dir .. "/storage")
    refuse("No such file", nodes[1], "restore", dir .. "/missing")
    assert.same({ "file" }, folders.names(dir))
    succeed(nodes[1], "restore", SAMPLE)
    check_sample(nodes)
  end)

  it("write no backup without a majority, and keep the file of that name", function()
    local nodes, file = serve(storages_of("directories", 2)), dir .. "/bank.phub"
    make(nodes[1], transfer(1, "pay"))
    folders.write(file, "phub backup\nthe last one")
    nodes[2].process:kill()
    refuse("no backup was written", nodes[1], "backup", file, "--timeout", "0")
    refuse("No such file", nodes[1], "backup", dir .. "/missing/file")
    assert.equal(2, (phub(nodes[1], "backup", dir)))
    assert.same({ "bank.phub" }, folders.names(dir))
    assert.equal("phub backup\nthe last one", folders.read(file))
  end)

  it("leave no node serving from the backup of a wrong folder", function()
    assert(os.execute(([[mkdir %s/backup && LD_PRELOAD= sqlite3 %s/hub.db "VACUUM INTO '%s/backup/hub.db'"]])
      :format(dir, dir, dir)))
    for _ = 1, 2 do
      refuse("without phub's tables", nil, "serve", BANK, "--http", "127.0.0.1:0", "--storage", dir .. "/backup")
    end
  end)
end)
