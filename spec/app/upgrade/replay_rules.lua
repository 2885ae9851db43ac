-- Runs get the newest rules of replays only once no member runs the previous release, and that release leaves their
-- journals alone. `make mixed` runs this.
--
--   eval "$(make env)"; lua5.4 spec/app/upgrade/replay_rules.lua OTHER_TREE
local assert = require "luassert"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"

local other = arg[1] or error "which other tree?"
local folder = folders.new()
local app = folder .. "/app.lua"
folders.write(app, ([[
  local phub = require "phub"
  local FOLDER = %q

  local wallet = {}
  package.loaded.wallet = wallet
  function wallet.start() return phub.gen_server.start_link(wallet) end
  function wallet.init() return { balance = 100 } end
  function wallet.handle_call(_, message)
    if message == "where" then return phub.node.self() end
    return nil, { code = "no_funds" }
  end

  local Probe = phub.actor("probe", { public = { refuse = "node: string", wait = "" } })

  -- Whether a wallet on that node fails a callback that would replace its state.
  function Probe:refuse(node)
    local spec = { start = { "wallet", "start" }, durable = true, exactly_once = true }
    repeat
      self.count = (self.count or 0) + 1
      spec.id = "wallet " .. self.count
    until phub.call("actors", spec, "where") == node
    local _, err = phub.call("actors", spec, "pay")
    return err and err.code or "replaced"
  end

  function Probe.wait()
    phub.actor.step("wait", function()
      assert(io.open(FOLDER .. "/waiting", "w")):close()
      while not io.open(FOLDER .. "/open") do phub.process.sleep(10) end
    end)
    phub.actor.step("end", function() assert(io.open(FOLDER .. "/ended", "w")):close() end)
  end ]]):format(folder))

local _ <close> = setmetatable({}, { __close = gateway.finish })

local function stop(node, signal)
  node.process:signal(signal)
  eventually(function() return node.process.result end, gateway.MS)
end

local function start(node, tree)
  node.tree = tree
  node:start()
end

local function refuse_on(node)
  return eventually(function()
    local status, result = node:post("/probe/1/refuse", { node = node.name })
    return status == 200 and result, result
  end, gateway.MS)
end

local nodes = gateway.cluster(app, nil, nil, nil, other)
for number = 1, 2 do
  stop(nodes[number], "term")
  start(nodes[number], nil)
  nodes[number]:await_ready()
end
assert.equal("replaced", refuse_on(nodes[1]))
stop(nodes[3], "term")
assert.equal("replaced", refuse_on(nodes[1]))
print("ok", "a run keeps to the rules of the previous release while a member runs it, even an absent one")

start(nodes[3], nil)
nodes[3]:await_ready()
eventually(function() return refuse_on(nodes[1]) == "exit" end, gateway.MS)
print("ok", "and has the newest rules after the upgrade")
for _, node in ipairs(nodes) do stop(node, "kill") end

local function await_file(name)
  eventually(function()
    local file <close> = io.open(folder .. "/" .. name)
    return file ~= nil
  end, gateway.MS)
end

local single = gateway.serve(app, { secret = gateway.SECRET }):await_ready()
local connection = single:connect()
connection:send("POST", "/probe/1/wait", {})
await_file "waiting"
stop(single, "kill")
connection:close()
folders.write(folder .. "/open", "")
start(single, other)
eventually(function() return single.process.errors:find "is suspended: its journal has the unknown" end, gateway.MS)
stop(single, "kill")
assert.is_nil((io.open(folder .. "/ended")))
start(single, nil)
await_file "ended"
print("ok", "the previous release suspends a journal with the newest rules, and this one finishes it")
