-- Labels on the command line and in the environment, and what is stored of children that require them.
local cluster = require "spec.support.cluster"
local folders = require "spec.support.folders"
local labelled = require "spec.support.labelled"
local os_process = require "spec.support.os_process"
local servers = require "spec.support.servers"

local MS = 60000

local function launch(env, ...)
  env.PHUB_COOKIE = cluster.cookie
  return os_process.script("lua/bin/phub", { args = { ... }, env = env })
end

local function command(env, ...)
  local process = launch(env, ...)
  return process:wait(MS).code, process.errors .. process.out
end

describe("phub run", function()
  after_each(function()
    os_process.finish()
    folders.remove()
  end)

  local function program()
    local path = folders.new() .. "/show.lua"
    folders.write(path, [[
      print("has " .. require "phub.internal.labels".text(require "phub".node.labels()))
      io.stdout:flush() ]])
    return path
  end

  local function labels_with(env, ...)
    local process = launch(env, "run", program(), ...)
    local text = process:expect("has (.*)", MS)
    process:signal "term"
    process:wait(MS)
    return text
  end

  it("takes labels from --label, or else from PHUB_LABELS, and adds the zone", function()
    local env = { PHUB_LABELS = "gpu=yes, url=a=b", PHUB_ZONE = "East" }
    assert.equal("gpu=yes url=a=b zone=east", labels_with(env))
    assert.equal("a=1 b=2 zone=east", labels_with(env, "--label", "a=1", "--label", "b=2"))
    assert.equal("a=1 zone=west", labels_with({}, "-n", "1", "--label", "a=1,zone=West"))
  end)

  it("refuses malformed labels, and a second zone", function()
    for _, case in ipairs {
      { "--label: NAME=VALUE expected", {}, "--label", "gpu" },
      { "one value for a expected", {}, "--label", "a=1", "--label", "a=2" },
      { "in PHUB_LABELS", { PHUB_LABELS = "gpu=" } },
      { "zone=a contradicts", { PHUB_LABELS = "zone=a" }, "--zone", "b" },
    } do
      local code, text = command(case[2], "run", program(), table.unpack(case, 3))
      assert.equal(2, code)
      assert.matches(case[1], text, 1, true)
    end
  end)
end)

describe("stored children that require labels", function()
  local server, c, node
  local databases = 0

  setup(function() server = servers.postgres() end)
  teardown(function()
    server:stop()
    os_process.finish()
    folders.remove()
  end)
  before_each(function() c, node = cluster.start(0, { hub = false }), nil end)
  after_each(function() return node and node:kill() end)

  local function new_database()
    databases = databases + 1
    return server:create("labels" .. databases), "labels" .. databases
  end

  local function serve(storage)
    if node then node:kill() end
    node = c:add { env = { PHUB_LABELS = "group=eu,gpu=yes" } }
    node:eval_within(MS, [[ require "spec.support.labelled".start(...) ]], storage)
  end

  local function check(storage)
    serve(storage)
    assert.equal(labelled.DESCRIPTION, node:eval_within(MS, [[ return require "spec.support.labelled".describe() ]]))
  end

  local function phub(...)
    local code, text = command({ PHUB_NODE = node and node.address }, ...)
    assert.equal(0, code, text)
  end

  local function directory_format(folder) return (">I4"):unpack(folders.read(folder .. "/hub.db"), 61) end

  local function file_format(path) return (">I4"):unpack(folders.read(path), #"phub backup\n" + 1) end

  it("of directory format 8 open, whole", function() check(folders.copy "spec/samples/storage-8") end)

  it("of PostgreSQL format 5 open, whole", function()
    local url, name = new_database()
    server:sql(folders.read "spec/samples/storage-postgres-5/phub.sql", name)
    check(url)
  end)

  it("of backup format 4 are restored, and raise the format of each storage", function()
    local folder, url, name = folders.new() .. "/restored", new_database()
    for _, storage in ipairs { folder, url } do
      phub("restore", "spec/samples/backup-4/hub.phub", "--storage", storage)
    end
    assert.equal(8, directory_format(folder))
    assert.equal("5", server:sql("select version from phub.format", name))
    check(folder)
    check(url)
  end)

  for _, kind in ipairs { "a directory", "PostgreSQL" } do
    it("give backups and points of archives format 4, from " .. kind, function()
      local folder = folders.new()
      serve(kind == "PostgreSQL" and new_database() or folders.new())
      node:eval_within(MS, [[ require "spec.support.labelled".fill() ]])
      phub("backup", folder .. "/backup")
      assert.equal(4, file_format(folder .. "/backup"))
      phub("backup", "--archive", folder .. "/archive")
      local _, point = os_process.sh(("ls '%s'/archive/*/*.base"):format(folder))
      assert.equal(4, file_format(point:match "%S+"))
      phub("restore", folder .. "/archive", "--storage", folder .. "/restored")
      check(folder .. "/restored")
    end)

    it("are restored with the spec and metadata of an update, from an archive of " .. kind, function()
      local archive, url, name = folders.new() .. "/archive", new_database()
      serve(kind == "PostgreSQL" and new_database() or folders.new())
      node:eval_within(MS, [[ require "spec.support.labelled".fill() ]])
      phub("backup", "--archive", archive)
      node:eval_within(MS, [[
        assert(phub.update_children("h", { "asleep", "plain" }, function(child) child.metadata.tag = "acme" end))
        assert(phub.update_children("h", "awake", function(child) child.spec.shutdown = 1234 end)) ]])
      phub("backup", "--archive", archive)
      node:kill()
      node = c:add { env = { PHUB_LABELS = "group=eu,gpu=yes" } }
      node:eval_within(MS, [[ assert(phub.start_link { hub_id = "h", storage = ... }) ]], url)
      phub("restore", archive)
      assert.equal("5", server:sql("select version from phub.format", name))
      check(url)
      assert.same({ "asleep", "plain", 1234 }, node:eval_within(MS, [[
        local tagged = assert(phub.children("h", { tag = "acme" }))
        return { tagged[1].id, tagged[2].id, phub.child_lookup("h", "awake").shutdown } ]]))
    end)
  end
end)
