-- The file of a joint backup, and the commands that read it without a node.
-- spec/app/samples/backup-3 is a sample of format 3, with coins in flight. Every later release has to restore it.
local backup_file = require "phub.backup.format.file"
local checked = require "spec.app.support.checked"
local coin_site = require "spec.app.support.coin_site"
local commands = require "spec.support.commands"
local dkjson = require "dkjson"
local folders = require "spec.support.folders"
local os_process = require "spec.support.os_process"
local testing = require "phub.testing"

local SAMPLE, PROGRAM = "spec/app/samples/backup-3/coins.phub", "spec/app/support/coins.lua"

local run, succeed = coin_site.run, coin_site.succeed

local function ignore() end

local function hubs_in(json_lines)
  local hubs = {}
  for line in json_lines:gmatch "[^\n]+" do table.insert(hubs, dkjson.decode(line).hub) end
  return hubs
end

describe("a joint backup", function()
  local dir
  before_each(function() dir = folders.new() end)
  after_each(commands.finish)

  local function restore(file, ...)
    local words = { "restore", file }
    for _, place in ipairs { ... } do
      table.move({ "--storage", (place:gsub("DIR", dir)) }, 1, 2, #words + 1, words)
    end
    return run(words, { GRID = dir .. "/grid" })
  end

  local function refuse(expected_code, pattern, ...)
    local before = folders.names(dir)
    local code, text = restore(...)
    assert.equal(expected_code, code, text)
    assert.matches(pattern, text)
    assert.same(before, folders.names(dir))
  end

  it("of format 3 restores, whole", function() coin_site.check_backup(SAMPLE, 1) end)

  it("is verified and counted hub by hub", function()
    assert.matches("is intact: hub actors at .* is intact: hub grid at", (succeed { "verify", SAMPLE }))
    assert.same(coin_site.HUBS, hubs_in(select(2, succeed { "verify", SAMPLE, "--json" })))
    local text = succeed { "restore", SAMPLE, "--dry-run" }
    assert.matches("hub actors would be restored.*hub grid would be restored", text)
    assert.matches("hub %l+: +%d+ unsent cast", text)
    assert.same(coin_site.HUBS, hubs_in(select(2, succeed { "restore", SAMPLE, "--dry-run", "--json" })))
  end)

  it("is refused if any byte is changed, missing or added", function()
    local bytes, file = folders.read(SAMPLE), dir .. "/file"
    local function is_read(changed)
      folders.write(file, changed)
      return backup_file.scan_hubs(file, ignore) ~= nil
    end
    assert.is_true(is_read(bytes))
    assert.is_false(is_read(bytes .. "\0"))
    local second = bytes:find("phub backup\n", 100, true)
    for at = 1, #bytes do
      local is_near_border = at < 170 or math.abs(at - second) < 100
      if is_near_border or at % 97 == 0 then
        assert.is_false(is_read(bytes:sub(1, at - 1) .. string.char(bytes:byte(at) ~ 1) .. bytes:sub(at + 1)), at)
        assert.is_false(is_read(bytes:sub(1, at - 1)), at)
        assert.is_nil(backup_file.scan(file, ignore, "actors"), at)
      end
    end
  end)

  it("is refused if a hub comes from another backup", function()
    local file = dir .. "/file"
    assert.is_nil(backup_file.create_index(file, { "a", "b" }, 1))
    assert(backup_file.append(file, "a", 1):finish(0, 0))
    assert(backup_file.append(file, "b", 2):finish(0, 0))
    assert.matches("its index is wrong", select(2, backup_file.scan_hubs(file, ignore)))
  end)

  it("changes no storage if its last hub is damaged", function()
    local bytes, file = folders.read(SAMPLE), folders.new() .. "/file"
    folders.write(file, bytes:sub(1, -200) .. string.char(bytes:byte(-199) ~ 1) .. bytes:sub(-198))
    refuse(1, "a checksum is wrong", file, "actors=DIR/a", "grid=DIR/a/grid")
    folders.write(file, bytes:sub(1, 30))
    refuse(1, "cut off", file, "actors=DIR/a", "grid=DIR/g")
  end)

  it("changes no storage if a newer backup takes its name between two hubs", function()
    local file, newer = folders.new() .. "/file", folders.new() .. "/file"
    folders.write(file, folders.read(SAMPLE))
    assert.is_nil(backup_file.create_index(newer, coin_site.HUBS, 1))
    for _, hub in ipairs(coin_site.HUBS) do assert(backup_file.append(newer, hub, 1):finish(0, 0)) end
    local init = ([[
      local backup_file = require "phub.backup.format.file"
      local scan = backup_file.scan
      function backup_file.scan(path, each, hub)
        if hub == "grid" then assert(os.rename(%q, path)) end
        return scan(path, each, hub)
      end ]]):format(newer)
    local words = { "restore", file, "--storage", "actors=" .. dir .. "/a", "--storage", "grid=" .. dir .. "/g" }
    local code, text = run(words, { LUA_INIT = init })
    assert.same({ 1, {} }, { code, folders.names(dir) }, text)
    assert.matches("was replaced while it was read", text)
  end)

  it("restores all hubs, and fails, if their directories cannot be given to their owners", function()
    local init = [[ require "phub.core".give_to_owner_of = function() return nil, "not permitted" end ]]
    local words = { "restore", SAMPLE, "--storage", "actors=" .. dir .. "/a", "--storage", "grid=" .. dir .. "/g" }
    local code, text = run(words, { LUA_INIT = init })
    assert.equal(1, code)
    assert.matches("/a is restored, but .*/g is restored, but ", text)
  end)

  it("quotes no password from a place that lacks its --storage", function()
    local code, text = run { "restore", SAMPLE, "--storage", "actors=done", "grid=postgresql://app:hush@127.0.0.1:1" }
    assert.equal(2, code)
    assert.matches("too many arguments", text)
    assert.not_matches("hush", text)
  end)

  it("needs exactly one place for each hub", function()
    local advice = "before the nodes start, with %-%-storage actors=PLACE %-%-storage grid=PLACE"
    refuse(2, advice, SAMPLE)
    refuse(2, advice, SAMPLE, "DIR/a")
    refuse(2, advice, SAMPLE, "actors=DIR/a")
    refuse(2, "has no hub gird, only actors, grid", SAMPLE, "actors=DIR/a", "gird=DIR/g")
    refuse(2, "has no hub gird", SAMPLE, "actors=DIR/a", "gird=postgresql://127.0.0.1:1/db")
    refuse(2, "twice", SAMPLE, "actors=DIR/a", "actors=DIR/b", "grid=DIR/g")
    refuse(2, "a directory or a PostgreSQL URL expected", SAMPLE, "actors=DIR/a", "grid=")
    refuse(2, "env:DATABASE_URL", SAMPLE, "actors=DIR/a", "grid=postgresql://app:secret@127.0.0.1:1/db")
    refuse(2, "all hubs are skipped", SAMPLE, "actors=done", "grid=done")
    refuse(2, "a directory of its own", SAMPLE, "actors=DIR/a", "grid=DIR/a")
    refuse(1, "storage_failed: hub grid: ", SAMPLE, "actors=DIR/a", "grid=DIR/a/.")
  end)

  it("skips a hub only on request, and names that remedy", function()
    assert.equal(0, (restore(SAMPLE, "actors=done", "grid=env:GRID")))
    assert.same({ "grid" }, folders.names(dir))
    refuse(1, "has a storage already.*%-%-storage grid=done", SAMPLE, "actors=DIR/actors", "grid=DIR/grid")
    assert.equal(0, (restore(SAMPLE, "actors=DIR/actors", "grid=done")))
  end)

  it("shares the form HUB=PLACE with a backup of one hub, and with an archive", function()
    for i, source in ipairs { "spec/app/samples/backup-1/bank.phub", "spec/app/samples/backup-2" } do
      refuse(2, "has no hub grid, only actors", source, "grid=DIR/g")
      assert.equal(0, (restore(source, "actors=DIR/" .. i)))
      assert.truthy(folders.read(("%s/%d/hub.db"):format(dir, i)))
    end
  end)

  it("is verified through a pipe, but not restored from one", function()
    local function piped(arguments)
      local line = ("cat %s | %s lua/bin/phub %s"):format(SAMPLE, os_process.interpreter(), arguments)
      local result, out, errors = os_process.sh(line, coin_site.MS)
      return result.code .. " " .. out .. errors
    end
    assert.matches("^0 .*hub actors.*hub grid", piped "verify /dev/stdin")
    assert.matches("^1 .*regular file", piped(("restore /dev/stdin --storage %s/a"):format(dir)))
    assert.matches("^1 .*regular file", piped(("restore /dev/stdin --storage actors=%s/a"):format(dir)))
    assert.same({}, folders.names(dir))
  end)

  it("gives its actors to phub check, which names the other hubs", function()
    local report = checked.report(PROGRAM, SAMPLE)
    assert.same({ 0, 4, { "grid" } }, { report.code, report.checked.states, report.unchecked_hubs })
    local program = checked.program(("dofile %q require 'phub'.start_link { hub_id = 'cache' }"):format(PROGRAM))
    local _, text = checked.run { program, "--from", SAMPLE }
    assert.matches("Not checked: the saved states of hub cache.\nNot checked: the saved states of hub grid.", text)
  end)

  it("gives its actors to a test cluster", function()
    local cluster <close> = testing.cluster { nodes = 1, actors = PROGRAM, from = SAMPLE }
    assert.truthy(cluster[1]:run(function() return require "phub".child_lookup("actors", "purse:1") ~= nil end))
  end)
end)
