-- Selectors and the application layer: actors, and callbacks with exactly_once.
local folders = require "spec.support.folders"
local phub = require "phub"
local testing = require "phub.testing"

describe("selectors", function()
  after_each(folders.remove)

  it("list actors by their type", function()
    local file = folders.new() .. "/app.lua"
    folders.write(file, [[
      for _, name in ipairs { "lamp", "door" } do
        require "phub.actor"(name, {}).use = function(self) self.is_used = true end
      end ]])
    local cluster <close> = testing.cluster { actors = file }
    assert.same({ 2, 1 }, cluster[1]:run(function()
      for _, name in ipairs { "a", "b" } do phub.actor "lamp" (name):use() end
      phub.actor "door" "a":use()
      return { #phub.children("actors", { prefix = "lamp:" }), #phub.children("actors", { prefix = "door:" }) }
    end))
  end)

  for _, storage in ipairs { false, "postgresql://db/h" } do
    it("only list in a callback with exactly_once" .. (storage and ", also from a database" or ""), function()
      local cluster <close> = testing.cluster { nodes = 1, setup = function()
        local server = { init = function() return {} end }
        function server.start() return phub.gen_server.start_link(server) end
        function server.handle_call(_, name)
          local result, err = phub[name]("h", name == "tag_query" and "acme" or { tag = "acme" })
          return err and err.code or next(result)
        end
        package.loaded.server = server
        local quorum = phub.strategy.partition_tolerance.static_quorum { quorum_size = 1 }
        assert(phub.start_link { hub_id = "h", storage = storage or nil, partition_tolerance_strategy = quorum })
      end }
      local spec = { id = "a", start = { "server", "start" }, durable = true, exactly_once = true }
      local function call(name) return cluster[1]:run(phub.call, "h", spec, name, { metadata = { tag = "acme" } }) end
      assert.equal("not_supported", call "stop_children")
      assert.equal("not_supported", call "restart_children")
      assert.equal(1, call "children")
      assert.equal("a", call "tag_query")
    end)
  end
end)
