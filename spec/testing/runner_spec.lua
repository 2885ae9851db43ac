-- What a test runner and its users do: reload modules, restore package.loaded, and report the line of a failure.
local folders = require "spec.support.folders"
local os_process = require "spec.support.os_process"

local fixture = assert(loadfile("spec/testing/runner_fixture.lua", "t", _ENV))()
local run = fixture.run

after_each(os_process.finish)
after_each(folders.remove)

describe("a test", function()
  it("uses the node's own module after it has reloaded that", function()
    assert.equal("12 12 12 ", run [[
      local testing = require "phub.testing"
      for _ = 1, 3 do
        local cluster <close> = testing.cluster { nodes = 1 }
        cluster[1]:run(function() return {} end)
        package.loaded.tickets = nil
        local tickets = require "tickets"
        local function take() return tickets.take() end
        io.write(cluster[1]:run(take), cluster[1]:run(take), " ")
      end]])
  end)

  it("gets errors with their text if it loads only phub.testing", function()
    assert.equal("not_alive: no such hub: tower\n", run [[
      local cluster <close> = require "phub.testing".cluster { nodes = 1 }
      print((cluster[1]:run(function() return select(2, require "phub".call("tower", "bell", 1)) end)))]])
  end)

  it("gives its paths to real nodes although a versioned variable is set", function()
    local suffix = _VERSION:gsub("Lua (%d)%.(%d)", "_%1_%2")
    local env = { ["LUA_PATH" .. suffix] = package.path }
    assert.equal("1\n", run([[
      local cluster <close> = require "phub.testing".cluster { nodes = 1, real = true }
      print((cluster[1]:run(function() return require "tickets".take() end)))]], env))
  end)
end)

describe("an error of a cluster", function()
  local testing = require "phub.testing"

  -- The error, and the innermost Lua frame, which busted reports.
  local function failure_of(fn)
    local frame
    local _, err = xpcall(fn, function(err)
      for level = 2, 20 do
        local info = debug.getinfo(level, "Sl")
        if not frame and info and info.what ~= "C" and not info.source:find "luassert" then frame = info end
      end
      return err
    end)
    assert.equal(debug.getinfo(1, "S").source, frame.source)
    return err, frame.currentline - debug.getinfo(fn, "S").linedefined
  end

  it("is raised unchanged at the line that has failed on the node", function()
    local cluster <close> = testing.cluster { nodes = 1 }
    assert.same({ { code = "mine" }, 2 }, { failure_of(function()
      cluster[1]:run(function()
        error { code = "mine" }
      end)
    end) })
  end)

  it("names the test's line and the cause", function()
    local cluster <close> = testing.cluster { nodes = 1 }
    for cause, slip in pairs {
      ["call kill with a colon"] = function() cluster[1].kill() end,
      ["call cut with a colon"] = function() cluster.cut({ 1 }, { 2 }) end,
      ["call stop with a colon"] = function() cluster.database.stop() end,
      ["faults.*crash"] = function() cluster:faults { kinds = { "crash" } } end,
      ["cannot start: .*cokie"] = function() testing.cluster { nodes = 1, node = { cokie = "a" } } end,
    } do
      local line = debug.getinfo(slip, "S").linedefined
      assert.matches(("runner_spec.lua:%d: .*%s"):format(line, cause), select(2, pcall(slip)))
    end
  end)
end)
