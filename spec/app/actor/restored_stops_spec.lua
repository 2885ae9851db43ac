-- skip: thread valgrind (real nodes and PostgreSQL)
-- A backup catches a method in the middle of a stop, and the restore gives all children new starts.
local checked = require "spec.app.support.checked"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"
local json = require "dkjson"
local servers = require "spec.support.servers"

local PROGRAM = [[
  local phub = require "phub"
  local PATIENT = { awaitable = true, timeout = 600000, await_timeout = 600000 }

  local Item = actor("item", { state = { n = 0 } })
  function Item:add() self.n = self.n + 1 return self.n end
  function Item:hold() actor.after(0, "wait") end
  function Item:wait()
    actor.step("wait", function() phub.process.sleep(os.getenv "IS_RESTORED" and 0 or math.huge) end)
  end

  local Owner = actor("owner", {})
  function Owner:close_later(...) actor.after(0, "close", ...) end
  function Owner:get() return self.errors end
  function Owner:close(...)
    self.errors = {}
    for _, failure in ipairs(phub.stop_children("actors", { ... }, PATIENT):await(math.huge).errors) do
      self.errors[failure.id] = failure.reason
    end
    return self.errors
  end
]]

local function phub(...)
  local command = gateway.phub { ... }
  assert.same({ code = 0 }, command:wait(gateway.MS), command.out .. command.errors)
  return command.out
end

describe("a stop across a restore succeeds only for children that have ended, and ends no later one", function()
  after_each(gateway.finish)

  local function check(source, target, origin)
    local app, backup = checked.program(PROGRAM), folders.new() .. "/backup"
    local node = gateway.serve(app, { storage = origin or source }):await_ready()
    local function call(...) return (json.decode(phub("call", "--json", "--timeout", "60", "--at", node.name, ...))) end
    for _, id in ipairs { "item:busy", "item:ended", "item:again" } do call(id, "add") end
    if origin then
      phub("backup", backup, "--at", node.name)
      node.process:kill()
      phub("restore", backup, "--storage", source)
      node = gateway.serve(app, { storage = source }):await_ready()
    end
    call("item:busy", "hold")
    call("owner:1", "close_later", "item:busy", "item:ended", "item:again")
    eventually(function() return phub("find", "item", "--count", "--at", node.name) == "1\n" end, gateway.MS)
    assert.equal(1, call("item:again", "add"))
    phub("backup", backup, "--at", node.name)
    node.process:kill()

    phub("restore", backup, "--storage", target)
    node = gateway.serve(app, { storage = target, within = { "env", "IS_RESTORED=1" } }):await_ready()
    assert.same({ ["item:busy"] = "timeout", ["item:again"] = "timeout" }, call("owner:1", "get"))
    assert.equal(2, call("item:again", "add"))
    assert.same({}, call("owner:1", "close", "item:busy"))
    assert.equal(1, call("item:busy", "add"))
  end

  it("with directories", function() check(folders.new(), folders.new()) end)

  it("with PostgreSQL, also if the children came from an earlier restore", function()
    local server = servers.postgres()
    finally(function() server:stop() end)
    check(server:create "source", server:create "target")
    check(server:create "restored", server:create "restored_twice", folders.new())
  end)
end)
