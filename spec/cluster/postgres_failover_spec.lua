-- skip: thread valgrind (real nodes and PostgreSQL)
-- timeout: 300
-- A failover of PostgreSQL that undoes acknowledged writes is reported, and nothing else is.
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local commands = require "spec.support.commands"
local os_process = require "spec.support.os_process"
local servers = require "spec.support.servers"

local WAIT_MS = 60000

local START = [[
  local counter = {}
  function counter.start() return phub.gen_server.start_link(counter) end
  function counter.init() return { n = 0 } end
  function counter.handle_call(state, amount)
    state.n = state.n + amount
    return state.n
  end
  package.loaded.counter = counter
  reasons = {}
  local note = { id = "note", fn = function(loss) table.insert(reasons, loss.reason) end }
  assert(phub.start_link { hub_id = "h", storage = ..., hooks = { [phub.hook.state_lost] = { note } } }) ]]
local ADD = [[ return (phub.call("h", { id = "c", start = { "counter", "start" }, durable = true }, ..., 20000)) ]]
local CLOSE_ALL = "select phub.close(hub, id, -1) from phub.session"

describe("a hub on PostgreSQL with a standby", function()
  local primary, standby, c, running

  before_each(function()
    primary = servers.postgres { logins = "host replication all samenet trust" }
    standby = primary:standby()
    running = { [primary] = true, [standby] = true }
    c = cluster.start(0, { hub = false })
  end)

  after_each(function()
    c:leave()
    for _, server in ipairs { standby, primary } do
      if not running[server] then server:start() end
      server:stop()
    end
    folders.remove()
  end)

  teardown(os_process.finish)

  local function boot()
    local node = c:add()
    local url = ("postgresql://phub@127.0.0.1:%d,127.0.0.1:%d/postgres"):format(primary.port, standby.port)
    node:eval_within(WAIT_MS, START, url)
    return node
  end

  local function add(node, amount)
    return eventually(function() return node:eval_within(WAIT_MS, ADD, amount) end, WAIT_MS)
  end

  local function await_sql(server, question)
    eventually(function() return server:sql(question) == "t" end, WAIT_MS)
  end

  --- Returns the exit code, and all output.
  local function phub(node, ...)
    local within = { "env", "PHUB_COOKIE=" .. cluster.cookie, "PHUB_NODE=" .. node.address }
    local process = commands.phub({ ... }, { within = within })
    process:close_stdin()
    return process:wait(WAIT_MS).code, process.out .. process.errors
  end

  --- The standby gets what has been committed so far, and nothing more.
  local function detach_standby()
    local position = primary:sql "select pg_current_wal_flush_lsn()"
    await_sql(standby, ("select pg_last_wal_replay_lsn() >= '%s'"):format(position))
    standby:halt()
    running[standby] = false
  end

  local function fail_over()
    primary:halt()
    standby:start()
    running = { [standby] = true }
    standby:sql "select pg_promote()"
  end

  local function await_report(node)
    eventually(function() return node:eval "return reasons[1]" end, WAIT_MS)
    assert.same({ "commits_lost" }, node:eval "return reasons")
  end

  it("reports lost writes on every node, also after a restart, until they are accepted", function()
    local node = boot()
    add(node, 1)
    detach_standby()
    assert.equal(101, add(node, 100))
    fail_over()
    await_report(node)
    assert.equal(1, add(node, 0))
    node.process:expect_error "its database has lost acknowledged writes"
    node:stop()

    local first, second = boot(), boot()
    c:settle()
    local code, text = phub(second, "status")
    assert.equal(1, code)
    assert.matches("its database has lost acknowledged writes", text)
    code, text = phub(first, "verify")
    assert.same({ 1, "loss: children" }, { code, text:match "loss: children" })
    local file = folders.new() .. "/backup"
    code, text = phub(first, "backup", file)
    assert.same({ 1, "any child may have lost" }, { code, text:match "any child may have lost" })

    code, text = phub(first, "verify", "--accept-loss")
    assert.same({ 0, "accepted" }, { code, text:match "accepted" })
    assert.not_matches("lost acknowledged", (select(2, phub(second, "status"))))
    assert.equal(0, (phub(first, "backup", file)))
  end)

  it("reports them if another hub has closed the session on the new server first", function()
    local node = boot()
    add(node, 1)
    detach_standby()
    add(node, 100)
    node:pause()
    fail_over()
    standby:sql(CLOSE_ALL)
    node:resume()
    await_report(node)
  end)

  it("reports them if the standby lacks the whole session", function()
    boot():stop()
    detach_standby()
    local node = boot()
    add(node, 1)
    fail_over()
    await_report(node)
  end)

  it("reports nothing after a crash of the server, a closed session, or the loss of heartbeats", function()
    local node = boot()
    add(node, 1)
    primary:crash()
    primary:start()
    assert.equal(2, add(node, 1))
    primary:sql(CLOSE_ALL)
    await_sql(primary, "select count(*) = 1 from phub.batch")
    assert.equal(3, add(node, 1))

    detach_standby()
    await_sql(primary, ("select number > %d from phub.batch"):format(primary:sql "select number + 1 from phub.batch"))
    fail_over()
    await_sql(standby, "select count(*) = 2 from phub.closed_session")
    assert.equal(4, add(node, 1))
    assert.same({}, node:eval "return reasons")
    assert.equal("0", standby:sql "select count(*) from phub.loss")
  end)
end)
