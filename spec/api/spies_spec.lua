-- A spy, which is a table with `__call`, serves wherever a callback does.
local inside = require "spec.support.inside"
local phub = require "phub"
local spy = require "luassert.spy"

local gen_server, process = phub.gen_server, phub.process

local function await_call(watcher) inside.soon(function() return watcher.calls[1] end) end

describe("a spy", function()
  it("is called as each callback of a durable child", inside.hub(function(hub)
    local room = { state_version = 1 }
    function room.start() return gen_server.start_link(room) end
    function room.init()
      process.trap_exit(true)
      return {}
    end
    function room.handle_call()
      process.sleep(1)
      return "reply"
    end
    function room.handle_cast() end
    function room.handle_info() end
    function room.prepare_handover_state(state) return state end
    function room.terminate() end
    local spies = {}
    for name, fn in pairs(room) do spies[name] = type(fn) == "function" and spy.on(room, name) or nil end
    package.loaded["spec.spied_room"] = room
    local spec = { id = "a", start = { "spec.spied_room", "start" }, durable = true }
    assert(hub:start_child(spec, { awaitable = true }):await():format())
    assert(hub:cast("a", 1) and hub:send("a", 1))
    assert.equal("reply", hub:call("a", 1))
    assert(hub:stop_child("a", { awaitable = true }):await():format())
    for name, watcher in pairs(spies) do assert.is_not_nil(watcher.calls[1], name) end
  end))

  for name, use in pairs {
    spawn = function(fn) process.spawn(fn) end,
    undisturbed = function(fn) process.undisturbed(fn) end,
    ["the filter of receive"] = function(fn)
      process.send(process.self(), 1)
      process.receive(fn, 0)
    end,
    on_done = function(fn)
      local future = phub.future.new()
      future:on_done(fn)
      future:resolve(1)
    end,
    ["a hook's handler"] = function(fn, hub)
      assert(hub:register_hook_handlers("mine", { { id = "a", fn = fn } }))
      phub.hook_manager.dispatch_hook(hub, "mine", 1)
    end,
    ["a method of a strategy"] = function(fn)
      local own = { name = "own", init = fn, children_init = fn, belongs_to = fn }
      phub.stop(assert(phub.start_link { hub_id = "spied", distribution_strategy = own }))
    end,
    ["the start of a supervisor's child"] = function(fn)
      phub.supervisor.start_link { children = { { id = "a", start = fn } } }
    end,
  } do
    it("is called as " .. name, inside.hub(function(hub)
      local watcher = spy.new(function() return nil, "enough" end)
      use(watcher, hub)
      await_call(watcher)
    end))
  end
end)
