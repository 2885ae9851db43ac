-- Mistyped storages of `phub serve`.
local folders = require "spec.support.folders"
local os_process = require "spec.support.os_process"

describe("input as people type it:", function()
  after_each(function()
    os_process.finish()
    folders.remove()
  end)

  describe("the command", function()
    local function phub(...)
      local p = os_process.script("lua/bin/phub", { args = { ... }, env = { PHUB_NODE = "" } })
      p:wait()
      return p.out .. p.errors
    end

    it("neither serves from a garbled storage path, nor restores into one", function()
      local folder = folders.new()
      local app, place = folder .. "/app.lua", folder .. "/data "
      folders.write(app, 'require "phub.actor"("a", { state = {} })')
      assert.matches("ends with a blank", phub("serve", app, "--http", "127.0.0.1:0", "--storage", place))
      assert.matches("ends with a blank", phub("restore", "spec/app/samples/stored-0.6.0/archive", "--storage", place))
      assert.same({ "app.lua" }, folders.names(folder))
    end)
  end)
end)
