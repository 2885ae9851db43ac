-- skip: address thread valgrind (it compares the memory of real nodes and commands)
-- Restores pass sealed replies on to the storage, and never hold them all.
local cluster = require "spec.support.cluster"
local damaged = require "spec.app.support.damaged"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local os_process = require "spec.support.os_process"
local servers = require "spec.support.servers"

local MS, KEYS, PADDING = 300000, 200, 300000
local REPLY_BYTES = KEYS * PADDING

local MAIN = [[
  local code = require "phub.command".main(arg)
  io.stderr:write(io.open "/proc/self/status":read "a")
  os.exit(code or 0)
]]

-- Runs a statement in the command once the nodes have stored some bodies.
local DIE_EARLY = [[
  local session = require "phub.backup.client.session"
  local open, stages = session.open, 0
  function session.open(...)
    local remote, err = open(...)
    if not remote then return nil, err end
    function remote:ask(question, ...)
      if question == "stage" then stages = stages + 1 end
      if stages == 3 then %s end
      return getmetatable(self).ask(self, question, ...)
    end
    return remote
  end
]]

local WAITING_BOOTH = [[
  local actor = require "phub.actor"
  local Booth = actor("booth", { state = { sold = 0 } })
  function Booth.wait()
    actor.step("%s", function() _G.has_journal = true end)
    require "phub.process".sleep(1000000)
  end
]]

local function peak_in(status) return 1024 * status:match "VmHWM:%s*(%d+)" end

describe("a restore of 60 MB of sealed replies", function()
  local backup, nodes = nil, {}

  local function stop()
    for _, node in ipairs(nodes) do node:kill() end
    nodes = {}
  end

  local function serve(...)
    stop()
    local storages = { ... }
    nodes = cluster.start(#storages, { hub = false })
    for i, node in ipairs(nodes) do
      node:eval([[
        local options = ...
        phub.process.spawn(function()
          _G.is_started = require "spec.app.support.tickets".start(options) or true
          phub.process.receive()
        end)
      ]], { cluster_size = #storages, storage = storages[i] })
    end
    for _, node in ipairs(nodes) do eventually(function() return node:eval "return _G.is_started ~= nil" end, MS) end
  end

  local function run(prelude, ...)
    local env = { PHUB_COOKIE = cluster.cookie, PHUB_NODE = nodes[1] and nodes[1].address }
    local script = folders.new() .. "/phub.lua"
    folders.write(script, prelude .. MAIN)
    local process = os_process.script(script, { args = { ... }, env = env })
    return process:wait(MS).code, process.errors, process.out
  end

  local function restore(...)
    local code, errors = run("", "restore", backup, ...)
    assert.equal(0, code, errors)
    assert.is_true(peak_in(errors) < REPLY_BYTES, peak_in(errors))
  end

  -- One call at a time, so that the ticket has the number of its key.
  local function sell_all()
    assert.equal(KEYS, nodes[1]:eval_within(MS, [[
      local keys, padding = ...
      local tickets = require "spec.app.support.tickets"
      for i = 1, keys do
        local reply = tickets.sell("a", "k" .. i, { padding = padding, timeout = 200000 })
        local head = ("<k%d is ticket %d>"):format(i, i)
        assert(reply:sub(1, #head) == head and #reply == #head + padding, reply:sub(1, 100))
      end
      return tickets.count "a"
    ]], KEYS, PADDING))
  end

  local function check_nodes()
    local sold = nodes[1]:eval_within(MS, [[ return assert(Booth("a", { timeout = 200000 }):count()) ]])
    assert.equal(KEYS, sold)
    for _, node in ipairs(nodes) do
      local peak = peak_in(node:eval [[ return io.open "/proc/self/status":read "a" ]])
      assert.is_true(peak < REPLY_BYTES, peak)
    end
    sell_all()
  end

  local function count_bodies(folder)
    return tonumber(damaged.query(folder .. "/hub.db", "SELECT count(*) FROM segments"))
  end

  lazy_setup(function()
    backup = folders.new() .. "/tickets.phub"
    serve(folders.new())
    sell_all()
    assert.equal(0, run("", "backup", backup))
    stop()
  end)
  after_each(stop)
  lazy_teardown(function()
    os_process.finish()
    folders.remove()
  end)

  it("needs less memory than that for a new directory, and for one actor", function()
    local folder = folders.new()
    restore("--storage", folder)
    serve(folder)
    check_nodes()
    restore("--only", "booth:a", "--replace", "--yes")
  end)

  it("needs less memory than that on running nodes, and survives their crash", function()
    local storages = { folders.new(), folders.new(), folders.new() }
    serve(table.unpack(storages))
    restore()
    check_nodes()
    serve(table.unpack(storages))
    check_nodes()
  end)

  it("needs less memory than that for PostgreSQL, with or without a node", function()
    local postgres = servers.postgres()
    finally(function() postgres:stop() end)
    local url = postgres:create "offline"
    restore("--storage", url)
    serve(url)
    check_nodes()
    serve((postgres:create "online"))
    restore()
    check_nodes()
  end)

  it("is not needed for the replay of a journal in phub check", function()
    local folder, app = folders.new(), folders.new() .. "/app.lua"
    restore("--storage", folder)
    folders.write(app, WAITING_BOOTH:format "first")
    nodes = cluster.start(1, { hub = false })
    nodes[1]:eval_within(MS, [[
      local app, folder = ...
      dofile(app)
      phub.actor.start { cluster_size = 1, storage = folder }
      phub.process.spawn(function() phub.actor "booth" "a":wait() end)
      while not _G.has_journal do phub.process.sleep(10) end
    ]], app, folder)
    assert.equal(0, run("", "backup", app .. ".phub"))
    assert.equal(0, run("", "check", app, "--from", app .. ".phub"))
    folders.write(app, WAITING_BOOTH:format "renamed")
    local _, errors, out = run("", "check", app, "--from", app .. ".phub")
    assert.matches("renamed.*booth:a", out)
    assert.is_true(peak_in(errors) < REPLY_BYTES, peak_in(errors))
  end)

  it("leaves nothing behind if it fails, or if the command and the node are killed", function()
    local folder = folders.new()
    local function is_empty() return count_bodies(folder) == 0 end
    serve(folder)
    assert.equal(9, run(DIE_EARLY:format "os.exit(9)", "restore", backup))
    assert.is_true(count_bodies(folder) > 0)
    serve(folder)
    eventually(is_empty, MS)
    local _, errors = run(DIE_EARLY:format 'return nil, require "phub.core".error("io", "planted")', "restore", backup)
    assert.matches("planted", errors)
    eventually(is_empty, MS)
    restore()
    check_nodes()
  end)
end)
