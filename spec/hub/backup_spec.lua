-- skip: thread valgrind (real nodes and PostgreSQL)
-- Backups of hubs without actors, and the pause that a backup needs. spec/app/actor/backup_spec.lua has the rest.
local core = require "phub.core"
local phub = require "phub"
local uv = require "luv"
local folders = require "spec.support.folders"
local commands = require "spec.support.commands"
local inside = require "spec.support.inside"
local servers = require "spec.support.servers"

local MS = commands.MS
local COUNTER = { id = "counter", start = { "spec.support.counter", "start" }, durable = true }

describe("a pause for a backup", function()
  after_each(function()
    phub.run(function() assert(phub.stop "h") end)
    folders.remove()
  end)

  local function open()
    local hub = assert(phub.start_link { hub_id = "h", storage = folders.new() })
    assert.equal(1, hub:call(COUNTER, "add"))
    return hub
  end

  it("holds commits and new children back until it is ended", inside(function()
    local hub, other = open(), { id = "other", start = COUNTER.start, durable = true }
    local pause = assert(core.backup_pause(hub, MS))
    assert.equal("busy", select(2, core.backup_pause(hub, MS)).code)
    assert.equal("timeout", select(2, hub:call("counter", "add", 100)).code)
    assert.equal("timeout", select(2, hub:call(other, "where", 100)).code)
    assert.is_false(core.backup_resume(hub, pause + 2))
    assert.is_true(core.backup_resume(hub, pause))
    assert.equal(3, hub:call("counter", "add", MS))
    assert.equal(1, hub:call(other, "add", MS))
  end))

  it("ends by itself, and is not confirmed then", inside(function()
    local hub = open()
    local pause = assert(core.backup_pause(hub, 50))
    assert.equal(2, hub:call("counter", "add", MS))
    assert.is_false(core.backup_resume(hub, pause))
  end))
end)

describe("the backup of a hub without actors", function()
  local postgres, file
  before_each(function() file = folders.new() .. "/backup" end)
  after_each(function()
    if postgres then postgres:stop() end
    postgres = nil
    commands.finish()
  end)

  local VERSIONED = 'child_specs_version = 1, child_specs = { spec("static", true), spec("stopped", false) }'

  -- Starts a node with the hub "h", runs `script`, and returns the node's name.
  local function run(storage, script, list)
    local program, name = folders.new() .. "/main.lua", commands.name() .. "@127.0.0.1"
    folders.write(program, ([[
      local phub, core = require "phub", require "phub.core"
      local function spec(id, durable, more)
        local fields = { id = id, start = { "spec.support.counter", "start" }, durable = durable }
        for key, value in pairs(more or {}) do fields[key] = value end
        return fields
      end
      phub.run(function()
        local hub = assert(phub.start_link { hub_id = "h", storage = %s, %s })
        local function await(id)
          while not hub:child_lookup(id) do phub.process.sleep(10) end
        end
        if %s then await "static" end
        %s
        io.stdout:write "ready\n":flush()
        phub.process.sleep(600000)
      end)
    ]]):format(storage, list or VERSIONED, not list, script))
    commands.phub { "run", program, "--name", name }:expect("^ready", MS)
    return name
  end

  local function command(node, ...)
    local process = commands.phub({ ... }, { env = { PHUB_NODE = node or false } })
    return process:wait(MS).code, process.out .. process.errors
  end

  local function succeed(...)
    local code, text = command(...)
    assert.equal(0, code, text)
    return text
  end

  local FILL = [[
    assert(hub:call("static", "add", 60000))
    await "stopped"
    assert(hub:call("stopped", "add", 60000))
    assert(hub:stop_child("stopped", { awaitable = true }):await())
    assert(hub:start_child(spec("plain"), { awaitable = true, metadata = { tag = "red" } }):await())
    assert(hub:call(spec("deleted", true), "add", 60000))
    assert(hub:stop_child("deleted", { awaitable = true }):await())
    for _ = 1, 5 do assert(hub:call(spec("sleeper", true, { sleep_after = 1000 }), "add", 60000)) end
    while select(4, hub:child_lookup("sleeper", { with_metadata = true })) ~= "asleep" do phub.process.sleep(20) end
    for _ = 1, 7 do assert(hub:call(spec("\xff\0binary", true), "add", 60000)) end
  ]]
  local CHECK = [[
    assert(hub:call("static", "add", 60000) == 2)
    assert(hub:call("plain", "add", 60000) == 1)
    assert(select(3, hub:child_lookup("plain", { with_metadata = true })).tag == "red")
    assert(hub:call("sleeper", "add", 60000) == 6)
    assert(hub:call("\xff\0binary", "add", 60000) == 8)
    assert(select(2, hub:call("deleted", "add", 60000)).code == "no_child")
    assert(not hub:call("stopped", "add", 500))
  ]]

  it("keeps static, stopped, plain and sleeping children, from storage to storage", function()
    postgres = servers.postgres()
    local url, directory = postgres:create "restored", folders.new()
    local node = run(("{ path = %q, sync = 'interval' }"):format(folders.new()), FILL)
    assert.matches("4 children, 3 saved states", succeed(node, "backup", file))
    assert.matches("needs an empty cluster", (select(2, command(node, "restore", file))))
    succeed(nil, "restore", file, "--storage", url)
    node = run(("%q"):format(url), "")
    assert.matches('"children": ?4', succeed(node, "backup", file, "--json"))
    succeed(nil, "restore", file, "--storage", directory)
    run(("%q"):format(directory), CHECK)
  end)

  it("keeps the state of a child that has left child_specs, from storage to storage", function()
    local EDIT = [[
      assert(hub:call("static", "add", 60000) == 1)
      local function restart(...)
        assert(hub:stop())
        hub = assert(phub.start_link { hub_id = "h", storage = %q, child_specs = { ... } })
      end
      restart(spec("static", true, { shutdown = 77 }))
      assert(hub:call("static", "add", 60000) == 2 and hub:child_lookup "static".shutdown == 77)
      restart()]]
    local IS_GONE = '\nassert(select(2, hub:call("static", "add", 60000)).code == "no_child")'
    local LISTED, EMPTY = 'child_specs = { spec("static", true) }', "child_specs = {}"
    local START = 'assert(hub:start_child(spec("static", true), { awaitable = true }):await():format())\n'
    local CONTINUES = 'assert(hub:call("static", "add", 60000) == 3)'
    local function quoted(storage) return ("%q"):format(storage) end
    postgres = servers.postgres()
    for i, first in ipairs { folders.new(), postgres:create "first" } do
      local node = run(quoted(first), 'await "static"\n' .. EDIT:format(first) .. IS_GONE, LISTED)
      assert.matches("1 saved state", succeed(node, "backup", file))
      local second = i == 1 and postgres:create "second" or folders.new()
      succeed(nil, "restore", file, "--storage", second)
      assert.matches("1 saved state", succeed(run(quoted(second), IS_GONE, EMPTY), "backup", file))
      node = run(quoted(folders.new()), "", EMPTY)
      succeed(node, "restore", file)
      assert.matches("1 saved state", succeed(node, "backup", file))
      local third = i == 1 and postgres:create "third" or folders.new()
      succeed(nil, "restore", file, "--storage", third)
      run(quoted(third), i == 1 and START .. CONTINUES or 'await "static"\n' .. CONTINUES, i == 1 and EMPTY or LISTED)
    end
  end)

  it("is discarded if a node has not stayed paused, and is then taken again", function()
    local node = run(("%q"):format(folders.new()), FILL .. [[
      local resume, attempts = core.backup_resume, 0
      function core.backup_resume(...)
        attempts = attempts + 1
        if attempts <= 2 then phub.process.sleep(1000) end
        return resume(...)
      end
    ]])
    local code, text = command(node, "backup", file, "--timeout", "0")
    assert.same({ 1, {} }, { code, folders.names(file:match "^(.*)/") })
    assert.matches("no backup was written", text)
    assert.matches("4 children.*has not stayed paused.*trying again", succeed(node, "backup", file))
  end)

  it("replaces only a regular file that is no part of a storage", function()
    local storage, dir = folders.new(), file:match "^(.*)/"
    local node = run(("%q"):format(storage), "")
    folders.write(file, "phub backup\nthe last one")
    folders.write(dir .. "/app.lua", "return 1")
    assert(os.execute(("mkfifo '%s/fifo'"):format(dir)))
    assert(uv.fs_symlink("backup", dir .. "/link"))
    assert(uv.fs_symlink("missing", dir .. "/dangling"))
    assert(uv.fs_symlink(".", dir .. "/folder"))
    for path, pattern in pairs {
      [dir .. "/app.lua"] = "no backup, and would be lost",
      [dir .. "/fifo"] = "regular file expected",
      [dir .. "/dangling"] = "regular file expected",
      [dir .. "/link"] = "symbolic link",
      [storage .. "/hub.db"] = "storage uses this name",
      [storage .. "/hub.db-wal"] = "storage uses this name",
    } do
      local inode = uv.fs_lstat(path).ino
      local code, text = command(node, "backup", path)
      assert.same({ 2, inode }, { code, uv.fs_lstat(path).ino }, text)
      assert.matches(pattern, text)
    end
    assert.equal("phub backup\nthe last one", folders.read(file))
    succeed(node, "backup", dir .. "/folder/backup")
    assert.matches("^phub backup\n", folders.read(file))
  end)

  it("takes all hubs that have a storage, or that of --hub", function()
    local node = run(("%q"):format(folders.new()), ([[
      assert(phub.start_link { hub_id = "second", storage = %q })
      assert(phub.start_link { hub_id = "unstored" })
    ]]):format(folders.new()))
    local text = succeed(node, "backup", file)
    assert.matches("hub h is backed up.*hub second is backed up", text)
    assert.not_matches("unstored", text)
    assert.matches("no node runs the hub unstored", (select(2, command(node, "backup", file, "--hub", "unstored"))))
    assert.matches("0 children", succeed(node, "backup", file, "--hub", "second"))
    assert.matches("hub second is restored", succeed(node, "restore", file))
  end)
end)
