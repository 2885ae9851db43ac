-- What a test runner and its users do: reload modules, restore package.loaded, and report the line of a failure.
local folders = require "spec.support.folders"
local os_process = require "spec.support.os_process"

local FILES = {
  ["tickets.lua"] = [[
    local tickets, last = {}, 0
    function tickets.take() last = last + 1 return last end
    return tickets]],
  ["lockers.lua"] = [[
    local Locker = require "phub.actor"("locker", { state = { parcels = 0 } })
    function Locker:put() self.parcels = self.parcels + 1 return self.parcels end
    return Locker]],
  ["depot.lua"] = [[
    local Shelf = require "phub.actor"("shelf", {})
    function Shelf:size() return 3 end
    return { Shelf = Shelf, label = function(name) return "shelf " .. name end }]],
}

-- Runs a program in a folder with these files. Returns what it prints.
local function run(text, env)
  local folder = folders.new()
  for name, source in pairs(FILES) do folders.write(folder .. "/" .. name, source) end
  folders.write(folder .. "/test.lua", ("package.path = %q .. package.path "):format(folder .. "/?.lua;") .. text)
  local program = os_process.script(folder .. "/test.lua", { env = env })
  local result = program:wait(120000)
  assert.same({ code = 0 }, result, program.out .. program.errors)
  return (program.out:gsub("[^%s]*/test%.lua", "test.lua"))
end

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

  it("gets errors with their text if it loads only phub.testing", function()
    assert.equal("not_alive: no such hub: tower\n", run [[
      local cluster <close> = require "phub.testing".cluster { nodes = 1 }
      print((cluster[1]:run(function() return select(2, require "phub".call("tower", "bell", 1)) end)))]])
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

  it("is raised at the test's line if the node has run none of its lines", function()
    local err, line = failure_of(function()
      testing.cluster { nodes = 1, actors = "no_such_file.lua" }
    end)
    assert.matches("^cannot open no_such_file.lua", err)
    assert.equal(1, line)
  end)

  it("names the test's line and the cause", function()
    local cluster <close> = testing.cluster { nodes = 1 }
    for cause, slip in pairs {
      ["call kill with a colon"] = function() cluster[1].kill() end,
      ["call cut with a colon"] = function() cluster.cut({ 1 }, { 2 }) end,
      ["call stop with a colon"] = function() cluster.database.stop() end,
      ["faults.*crash"] = function() cluster:faults { kinds = { "crash" } } end,
      ["cannot start: .*cokie"] = function() testing.cluster { nodes = 1, node = { cokie = "a" } } end,
      ["call actors inside node:run"] = function() require "phub.actor"("absent")("ann") end,
    } do
      local line = debug.getinfo(slip, "S").linedefined
      assert.matches(("runner_spec.lua:%d: .*%s"):format(line, cause), select(2, pcall(slip)))
    end
  end)
end)
