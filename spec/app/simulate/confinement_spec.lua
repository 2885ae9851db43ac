-- Indirect ways to the real world, and to its clock.
-- quick: phub simulate
local folders = require "spec.support.folders"
local Run = require "phub.app.testing.simulation.run"
local support = require "spec.app.simulate.support"
local testing = require "phub.testing"

local box = support.box

local function problems_of(app, rules)
  local texts = {}
  for i, problem in ipairs(Run.play(support.script(app, rules)).problems) do texts[i] = problem.text end
  return table.concat(texts, "\n")
end

describe("a simulated application", function()
  after_each(support.finish)

  it("gets no socket after it has added a searcher, as LuaRocks and compilers do", function()
    local app = "table.insert(package.searchers, 1, function() end) " .. box 'require "socket".tcp()'
    assert.matches("socket.tcp is not simulated", problems_of(app))
  end)

  it("gets no unlisted C library that the rules file has required", function()
    local rules = 'pcall(require, "socket.unix") return {}'
    assert.matches("socket.unix is not simulated", problems_of(box 'require "socket.unix"', rules))
  end)

  it("gets its own line for an effect or an error in an installed library", function()
    assert.matches("^%S*app.lua:2: io.open.* is not simulated", problems_of(box 'require "pl.file".write("x", "y")'))
    assert.matches("^%S*app.lua:2: box.go: ", problems_of(box 'require "pl.tablex".keys(5)'))
    assert.matches("^%S*app.lua:2: box.go: ", problems_of(box 'require "pl.List".append(5, 1)'))
  end)

  it("looks up no name, although the nodes of other tests may", function()
    assert.matches("toip is not simulated", problems_of(box 'require "socket".dns.toip "localhost"'))
    local cluster <close> = testing.cluster { nodes = 1 }
    assert.equal("127.0.0.1", cluster[1]:run(function() return (require "socket".dns.toip "localhost") end))
  end)

  it("neither writes nor needs the votes file of a hub", function()
    local folder = folders.new()
    for _, file in ipairs { "/votes", "/missing/votes" } do
      assert.equal("", problems_of(box "" .. ([[local phub = require "phub"
        local quorum = phub.strategy.partition_tolerance.majority_quorum { file = %q }
        assert(phub.start_link { hub_id = "jobs", partition_tolerance_strategy = quorum })]]):format(folder .. file)))
      assert.same({}, folders.names(folder))
    end
  end)

  it("reads the simulated clock through LuaSocket", function()
    assert.equal("", problems_of(box "" .. 'assert(require "socket".gettime() // 1 == os.time())'))
  end)

  it("shares its clock with the rules", function()
    assert.equal("", problems_of(box "self.at = os.time()", [[return { at_rest = function(world)
      local days = (os.time() - world.actors.box.a.at) // 86400
      assert(days == (world.is_final and 441 or 0), days)
      assert(os.date "%F" == os.date("%F", os.time()))
      assert(os.clock() // 86400 == days)
    end }]]))
  end)
end)

describe("the rules file", function()
  after_each(support.finish)

  -- Each module has a name of its own, since this OS process keeps it.
  local function save_module(name, code)
    local folder, path = folders.new(), package.path
    folders.write(folder .. "/kept", "10")
    folders.write(("%s/%s.lua"):format(folder, name), ("local folder = %q\n%s"):format(folder, code))
    local head = ("package.path = %q .. package.path\n"):format(folder .. "/?.lua;")
    return folder, head, function() package.path = path end
  end

  it("and its modules read files while they load, and change nothing", function()
    local server = assert(require "socket".bind("127.0.0.1", 0))
    local folder, head, restore = save_module("eager_settings", ("local port = %d\n"):format(
      select(2, server:getsockname())) .. [[
      pcall(os.remove, folder .. "/kept")
      pcall(io.open, folder .. "/log", "a")
      pcall(os.execute, "touch " .. folder .. "/command")
      pcall(function() require "lfs".mkdir(folder .. "/folder") end)
      pcall(function() require "socket".connect("127.0.0.1", port) end)
      pcall(function() require "phub.socket".connect("127.0.0.1", port) end)
      pcall(function() require "phub.http".request { url = "http://127.0.0.1:" .. port, timeout = 100 } end)
      local db = require "phub.sql".pool("postgresql://127.0.0.1:" .. port, { timeout = 100 })
      pcall(db.read, db, "select 1")
      return { seats = assert(io.open(folder .. "/kept")):read "n" }]])
    finally(function()
      restore()
      server:close()
    end)
    local rules = head .. 'assert(require "eager_settings".seats == 10) return {}'
    require "phub.app.testing.simulation.rules"(support.script("", rules).rules, { seed = 1, wall_ms = os.time })
    assert.same({ "eager_settings.lua", "kept" }, folders.names(folder))
    server:settimeout(0)
    assert.is_nil((server:accept()))
    assert(os.remove(folder .. "/kept"))
  end)

  it("changes nothing through a module that a rule loads later", function()
    local folder, head, restore = save_module("late_settings", 'pcall(os.remove, folder .. "/kept")')
    finally(restore)
    assert.equal("", problems_of(box "", head .. 'return { at_rest = function() require "late_settings" end }'))
    assert.same({ "kept", "late_settings.lua" }, folders.names(folder))
  end)

  it("may use luassert", function()
    local rules = 'local assert = require "luassert" return { at_rest = function(world) assert.is_table(world) end }'
    local code, out, errors = support.simulate(support.save(box "self.n = 1", rules), "--runs 1")
    assert.equal(0, code, out .. errors)
  end)

  it("fails with the line of an effect that it needs", function()
    assert.matches("rules.lua:2: os.remove is not simulated", support.replay(box "", '\nos.remove "missing" return {}'))
  end)
end)
