-- skip: address valgrind (runs none of phub's code)
-- The check of the layers of lua/phub (.ci/lua_layers.lua), and their picture in the documentation.
local folders = require "spec.support.folders"
local os_process = require "spec.support.os_process"

local UPWARDS = {
  'require "phub.gateway"',
  "local function later() return require('phub.app.gateway.live.feed') end",
  "require [[phub.gateway]]",
  'require "phub/gateway"',
  'require(\n"phub.gateway")',
  'pcall(require,\n"phub.gateway")',
  'xpcall(require, debug.traceback, "phub.gateway")',
  'local phub = require "phub" return phub["gateway"]',
  '--[[ a comment ]] require "phub.gateway"',
  'return package.loaded["phub.gateway"]',
  'local phub = require "phub" return phub.gateway',
  'return require "phub".gateway',
  'return require("phub").gateway',
  "return package.loaded.phub.gateway",
}

describe("the check of the Lua layers", function()
  after_each(function()
    os_process.finish()
    folders.remove()
  end)

  local function check(name, text)
    local root = folders.new()
    os_process.sh(("mkdir -p %s/%s"):format(root, name:match "^.*/" or ""), 60000)
    folders.write(root .. "/" .. name, text .. "\n")
    local result, out = os_process.sh(('"${LUA:-lua5.4}" .ci/lua_layers.lua %s/'):format(root), 60000)
    return result.code, out
  end

  local function assert_refused(message, name, text)
    local code, out = check(name, text)
    assert.equal(1, code, text)
    assert.matches(message, out, 1, true)
  end

  it("refuses each way in which actors can use the gateway", function()
    for _, text in ipairs(UPWARDS) do assert_refused("actor uses phub.gateway", "app/actor.lua", text) end
  end)

  it("refuses the module phub below its layer, and names the line", function()
    assert_refused("once.lua:3: once uses phub,", "app/once.lua", '--[[\n]]\nrequire "phub"')
    assert_refused("once.lua:1: once uses phub,", "app/once.lua", "return package.loaded.phub")
  end)

  it("refuses every module of once but its entry", function()
    assert_refused("instead of the entry module phub.once", "app/actor.lua", 'require "phub.app.once.base.run"')
    assert.equal(0, (check("app/actor.lua", 'require "phub.app.once"')))
  end)

  it("keeps the order of the folders inside a unit", function()
    assert_refused("once/base uses phub.once.replay.notes", "app/once/base/a.lua",
      'require "phub.app.once.replay.notes"')
    assert_refused("actor/state uses phub.actor,", "app/actor/state/a.lua", 'require "phub.actor"')
    assert_refused("gateway/live uses phub.gateway.call", "app/gateway/live/a.lua", 'require "phub.app.gateway.call"')
    assert_refused("once/new is not in PARTS", "app/once/new/a.lua", "")
    assert.equal(0, (check("app/once/replay/a.lua", 'require "phub.app.once.base.run"')))
  end)

  it("keeps backups and the shared parts of the command below the subcommands", function()
    assert_refused("backup uses phub.command.base.print", "backup/client/a.lua", 'require "phub.command.base.print"')
    assert_refused("backup/format uses phub.backup.archive", "backup/format/a.lua", 'require "phub.backup.archive.a"')
    assert_refused("command/base uses phub.command.each", "command/base/a.lua", 'require "phub.app.command.each"')
    assert.equal(0, (check("app/command/each/a.lua", 'require "phub.command.base.print"')))
  end)

  it("refuses a new use of the application layer by hubs, except at an entry point", function()
    local message = "which belongs to the application layer"
    assert_refused(message, "backup/node/a.lua", 'require "phub.app.once"')
    assert_refused(message, "command/a.lua", 'require "phub.app.command.serve"')
    assert_refused(message, "testing/a.lua", 'require "phub.actor.types"')
    assert_refused(message, "testing/a.lua", 'return require "phub".actor')
    assert.equal(0, (check("app/command/serve/a.lua", 'require "phub.actor"')))
    assert.equal(0, (check("command/init.lua", 'require "phub.app.command.serve"')))
    assert_refused(message, "command/a.lua", 'require "phub.app.command.ps"')
    assert.equal(0, (check("app/command/a.lua", 'require "phub.app.command.serve"')))
    assert_refused("testing uses phub.command.ps", "app/testing/a.lua", 'require "phub.app.command.ps"')
    assert_refused("but is no entry point", "command/a.lua", 'require "phub.internal.application_layer"')
    assert.equal(0, (check("command/init.lua", 'require "phub.internal.application_layer"')))
  end)

  it("refuses what it cannot place", function()
    assert_refused("new is not in LAYERS", "new.lua", "")
    assert_refused("phub.new, which is not in LAYERS", "app/actor.lua", 'require "phub.new"')
    assert_refused("which is not in LAYERS", "app/actor.lua", 'require("phub." .. "gateway")')
  end)

  it("accepts lower layers, comments and other strings", function()
    assert.same({ 0, "Lua layers: 1 files, 0 problems\n" }, { check("app/actor.lua", [==[
      local phub, once = require "phub", require("phub.hub." .. "rows") -- require "phub.gateway"
      --[[
        require "phub.gateway" ]]
      return require(once), "phub.gateway", 'require "phub.gateway"', phub.node, once.phub.gateway]==]) })
  end)
end)

describe("doc/dev/architecture.md", function()
  local function read(path)
    local file <close> = assert(io.open(path))
    return file:read "a"
  end

  local page = read "doc/dev/architecture.md"

  it("names the entry points and the forwarding files that the check permits", function()
    local border = dofile ".ci/border.lua"
    local entry_points = {}
    for path in page:gmatch "\n| `lua/phub/([%w_/]+)%.lua` |" do entry_points[path] = true end
    assert.same(border.ENTRY_POINTS, entry_points)

    local forwarders = {}
    for name in page:match "Forwarding files.-\n%- ":gmatch "`phub%.([%w_.]+)`" do
      forwarders[name:gsub("%.", "/")] = true
    end
    assert.same(border.FORWARDERS, forwarders)
  end)
end)
