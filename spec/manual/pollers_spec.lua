-- extra: runs a whole example
-- The spec of the pollers example passes, since `make test` does not search that folder, and its commands work.
local uv = require "luv"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local os_process = require "spec.support.os_process"

assert(loadfile("examples/pollers/pollers_spec.lua", "t", _ENV))()

describe("the instructions of the pollers example", function()
  local MS = 60000
  after_each(os_process.finish)
  after_each(folders.remove)

  it("work", function()
    local env = { XDG_RUNTIME_DIR = folders.new(), PATH = uv.cwd() .. "/lua/bin:" .. os.getenv "PATH" }
    local function start(command)
      return os_process.start("sh", { cwd = "examples/pollers", env = env, args = { "-c", "exec " .. command } })
    end
    local text, nodes, outputs = folders.read "examples/pollers/service.lua", {}, {}
    for command in text:gmatch "%-%-   (phub run [^&]+)&" do table.insert(nodes, start(command)) end
    eventually(function()
      local status = start "phub status --at eu1@127.0.0.1"
      status:wait(MS)
      return status.out:find "3 nodes in view" ~= nil
    end, MS)
    for arguments in text:gmatch "%-%-   lua5.4 (admin.lua [^\n]+)" do
      local script = start(os_process.interpreter() .. " " .. arguments:gsub("   .*", ""))
      assert.same({ 0, "" }, { script:wait(MS).code, script.errors })
      table.insert(outputs, (assert(tonumber(script.out), script.out)))
    end
    assert.is_true(table.remove(outputs, 4) > 0) -- the total
    assert.same({ 101, 100, 101, 101 }, outputs)
    for _, node in ipairs(nodes) do node:signal "term" end
    for _, node in ipairs(nodes) do node:wait(MS) end
  end)
end)
