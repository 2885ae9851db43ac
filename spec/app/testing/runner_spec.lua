-- What a test runner does with the files of actors.
local folders = require "spec.support.folders"
local os_process = require "spec.support.os_process"

local fixture = assert(loadfile("spec/testing/runner_fixture.lua", "t", _ENV))()
local run = fixture.run

after_each(os_process.finish)
after_each(folders.remove)

describe("a test", function()
  it("requires the file of its actors, also afresh", function()
    assert.equal("1 1 ", run [[
      local testing = require "phub.testing"
      for _ = 1, 2 do
        package.loaded.lockers = nil
        local Locker, file = require "lockers"
        local cluster <close> = testing.cluster { nodes = 1, actors = file }
        io.write(cluster[1]:run(function() return (Locker("north"):put()) end), " ")
      end]])
  end)

  it("uses other parts of the file of its actors, also in setup", function()
    assert.equal("shelf a 3shelf a 3", run [[
      local depot, file = require "depot"
      for _, setup in ipairs { function() end, function() depot.label "b" end } do
        local cluster <close> = require "phub.testing".cluster { nodes = 1, actors = file, setup = setup }
        io.write(cluster[1]:run(function() return depot.label "a" .. " " .. depot.Shelf("a"):size() end))
      end]])
  end)

  it("keeps no earlier copy of phub when package.loaded is restored", function()
    assert.equal("0\n", run [[
      local copies, before = setmetatable({}, { __mode = "k" }), {}
      for name, module in next, package.loaded do before[name] = module end
      for i = 1, 6 do
        require "phub.actor"
        if i <= 3 then copies[package.loaded["phub.app.once"] ] = true end
        for name in next, package.loaded do package.loaded[name] = before[name] end
      end
      for _ = 1, 4 do collectgarbage() end
      local count = 0
      for _ in next, copies do count = count + 1 end
      print(count)]])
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

  it("is raised at the test's line if the node has run none of its lines", function()
    local err, line = failure_of(function()
      testing.cluster { nodes = 1, actors = "no_such_file.lua" }
    end)
    assert.matches("^cannot open no_such_file.lua", err)
    assert.equal(1, line)
  end)

  it("names the test's line if that calls an actor outside the nodes", function()
    local _ <close> = testing.cluster { nodes = 1 }
    local function slip() require "phub.actor"("absent")("ann") end
    local line = debug.getinfo(slip, "S").linedefined
    assert.matches(("runner_spec.lua:%d: .*call actors inside node:run"):format(line), select(2, pcall(slip)))
  end)
end)
