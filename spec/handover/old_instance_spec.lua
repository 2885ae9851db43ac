-- An instance that has handed over its state reads the hub's signal next.
local phub = require "phub"
local testing = require "phub.testing"

local function setup(migration)
  local process = phub.process
  local child = { read = {} }
  function child.start_server() return phub.gen_server.start_link(child) end
  function child.start_in_helper()
    local pid
    process.spawn(function() pid = phub.gen_server.start(child) end)
    repeat process.sleep(1) until pid
    return pid
  end
  function child.init()
    process.trap_exit(true)
    return {}
  end
  function child.prepare_handover_state(state)
    process.send(process.self(), "late")
    return state
  end
  function child.handle_info(_, message) table.insert(child.read, message) end
  function child.terminate()
    local message = process.receive(0)
    if message then table.insert(child.read, "terminate: " .. message) end
  end

  function child.start_plain()
    return process.spawn_link(function()
      process.trap_exit(true)
      while true do
        local message = process.receive()
        if message[2] == "send_handover_state" then
          process.send(process.self(), { "late" })
          process.send(message[3], { "process_hub", "handover", message[4], { state = 1, opts = message[5] } })
        elseif message[2] ~= "handover" then
          table.insert(child.read, message[1])
          return
        end
      end
    end)
  end
  package.loaded.child = child
  assert(phub.start_link { hub_id = "h", migration_strategy = phub.strategy.migration[migration] { handover = true } })
end

local function read_after_handover(migration, start)
  local cluster <close> = testing.cluster { nodes = 2, setup = function() setup(migration) end }
  return cluster[1]:run(function(other)
    assert(phub.start_child("h", { id = "c", start = { "child", start } }, { awaitable = true }):await().status == "ok")
    assert(phub.migrate_child("h", "c", phub.node.self()))
    assert(phub.migrate_child("h", "c", other))
    phub.process.sleep(100)
    return package.loaded.child.read
  end, cluster[2].name)
end

for _, migration in ipairs { "hot_swap", "cold_swap" } do
  describe("after a handover with " .. migration, function()
    it("a server runs no callback but terminate, which can receive the rest", function()
      assert.same({ "terminate: late" }, read_after_handover(migration, "start_server"))
    end)

    it("so does a server whose parent is not the hub", function()
      assert.same({ "terminate: late" }, read_after_handover(migration, "start_in_helper"))
    end)

    it("a plain process receives the signal first", function()
      assert.same({ "EXIT" }, read_after_handover(migration, "start_plain"))
    end)
  end)
end
