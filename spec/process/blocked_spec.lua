-- Lua code that blocks the node is named in the log.
local uv = require "luv"
local os_process = require "spec.support.os_process"

-- A node with a child that blocks as it is told. Prints how long that took, in ms, once all is over.
local NODE = [[
  local phub = require "phub"
  local process, gen_server = phub.process, phub.gen_server
  local report = assert(load(arg_[1], "@report.lua"))()
  package.loaded.report = {
    start = function() return gen_server.start_link { init = function() return {} end, handle_call = report } end,
  }
  phub.run(function()
    assert(phub.node.start { name = "blocked@127.0.0.1" })
    local hub = assert(phub.start_link { hub_id = "h" })
    hub:start_child({ id = "report", start = { "report", "start" } }, { awaitable = true }):await()
    local before = process.now()
    assert(hub:call("report", "make", math.huge))
    local took = process.now() - before
    process.sleep(50) -- the log comes from another thread
    print(took)
  end)
]]

local function run(report)
  local p = os_process.lua(NODE, { args = { report } })
  p:close_stdin()
  assert.same({ code = 0 }, p:wait(60000), p.errors)
  return tonumber(p.out), p.errors
end

local function count(text, pattern)
  return select(2, text:gsub(pattern, ""))
end

describe("a node is blocked", function()
  after_each(os_process.finish)

  local cases = {
    ["that waits in the system, to its end"] = [[
      return function()
        require "luv".sleep(1300)
        return true
      end]],
    ["where Lua cannot yield"] = [[
      local process, stop = require "phub.process" return function() stop = process.now() + 1300 table.sort({ 2, 1 },
        function() while process.now() < stop do end return false end)
        return true
      end]],
  }
  for name, report in pairs(cases) do
    it("by code " .. name .. ": the log says where, and for how long", function()
      local took, log = run(report)
      assert.is_true(took >= 1300, took)
      local pattern = "the node was blocked for ([%d.]+) s by process <blocked@127.0.0.1.%d+> "
        .. "%(child report of hub h%) at report.lua:2"
      local seconds = log:match(pattern)
      assert(seconds, log)
      assert.is_true(seconds * 1000 >= 1300 - 20, log)
      assert.is_true(seconds * 1000 <= took + 100, log) -- the log rounds to 0.1 s
      assert.equal(1, count(log, "blocked for"))
    end)
  end

  for where, module in pairs {
    ["start function"] = "{ start = blocks }",
    ["init"] = "{ start = function() return phub.gen_server.start_link { init = blocks } end }",
  } do
    it("by the " .. where .. " of a child: the log names that", function()
      local p = os_process.lua([[
        phub = require "phub"
        blocks = load("require 'luv'.sleep(1200) return nil, 'no'", "@slow.lua")
        package.loaded.slow = load("return " .. arg_[1])()
        phub.run(function()
          assert(phub.node.start { name = "blocked@127.0.0.1" })
          local hub = assert(phub.start_link { hub_id = "h" })
          hub:start_child({ id = "a", start = { "slow", "start" } }, { awaitable = true }):await()
        end)
      ]], { args = { module } })
      p:expect_error "the node was blocked for [%d.]+ s by the start of child a of hub h at slow.lua:1"
      p:close_stdin()
      assert.same({ code = 0 }, p:wait(60000))
    end)
  end

  it("by a hook: the log names the hub", function()
    local p = os_process.lua [[
      local phub = require "phub"
      local hears = load("require 'luv'.sleep(1200)", "@slow.lua")
      package.loaded.child = { start = function() return phub.gen_server.start_link { init = type } end }
      phub.run(function()
        assert(phub.node.start { name = "blocked@127.0.0.1" })
        local hooks = { [phub.hook.process_startups] = { { id = "x", fn = hears } } }
        local hub = assert(phub.start_link { hub_id = "h", hooks = hooks })
        hub:start_child({ id = "a", start = { "child", "start" } }, { awaitable = true }):await()
        phub.process.sleep(50)
      end)
    ]]
    p:close_stdin()
    assert.same({ code = 0 }, p:wait(60000), p.errors)
    assert.matches("blocked for [%d.]+ s by a function that hub h has called at slow.lua:1", p.errors)
  end)

  it("not by an interpreter that waits for a line, nor by a process that only computes", function()
    local p = os_process.start(os_process.interpreter(), { args = { "-i" } })
    p:write [[
      phub = require "phub"
      assert(phub.node.start { name = "blocked@127.0.0.1" })
      phub.run(function() local stop = phub.process.now() + 1300 while phub.process.now() < stop do end end)
      phub.process.spawn(print, "somebody waits")
      print "ready"
    ]]
    p:expect "ready"
    uv.sleep(1300)
    assert.equal("", p.errors)
    p:write "require 'luv'.sleep(1200) phub.process.sleep(50)\n"
    p:expect_error "the node was blocked for [%d.]+ s by the main chunk at stdin:1\n"
    assert.equal(1, count(p.errors, "blocked"))
    p:close_stdin()
    assert.same({ code = 0 }, p:wait(60000))
  end)
end)
