-- A method whose step sets a local and changes a field keeps its outcome in a failover to or from the previous release,
-- by that release's rules. Once that release has gone, the local is set too. `make mixed` runs this.
--
--   eval "$(make env)"; lua5.4 spec/app/upgrade/step_changes.lua OTHER_TREE
local assert = require "luassert"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local gateway = require "spec.app.support.gateway"

local other = arg[1] or error "which other tree?"
local folder = folders.new()
local app = folder .. "/app.lua"
folders.write(app, ([[
  local phub = require "phub"
  local actor, FOLDER = phub.actor, %q
  local Order = actor("order", { state = { log = {} }, reads = { "get" },
    public = { begin = "gate: string", get = "", where = "", decline = "" } })
  function Order:where() return phub.node.self() end
  function Order:get() return self.outcome end
  function Order:decline() return false, "declined" end
  function Order:begin(gate) actor.after(1, "pay", gate) end
  function Order:pay(gate)
    local receipt = "unset"
    actor.step("charge", function()
      receipt = "set"
      table.insert(self.log, gate)
    end)
    actor.step("wait", function(key)
      local keys <close> = assert(io.open(FOLDER .. "/" .. gate .. ".keys", "a"))
      keys:write(key, "\n"):flush()
      while not io.open(FOLDER .. "/" .. gate .. ".open") do phub.process.sleep(10) end
    end)
    self.outcome = table.remove(self.log) .. " " .. receipt
  end ]]):format(folder))

local _ <close> = setmetatable({}, { __close = gateway.finish })
local nodes = gateway.cluster(app, nil, nil, nil, other)

local function post(node, path, body)
  return eventually(function()
    local status, result = node:post(path, body or {})
    return status == 200 and result, result
  end, gateway.MS)
end

local function restart(node)
  if not node.process.result then node.process:signal "term" end
  eventually(function() return node.process.result end, gateway.MS)
  node.tree = nil
  node:start()
  node:await_ready()
end

local function order_on(node, asked)
  for name = 1, math.huge do
    if post(asked, ("/order/%d/where"):format(name)) == node.name then return "/order/" .. name end
  end
end

-- Kills the node in the second step, which another node then repeats with the same key.
local function fail_over(gate, victim, asked, receipt)
  local order, keys = order_on(victim, asked), ("%s/%s.keys"):format(folder, gate)
  folders.write(keys, "")
  post(asked, order .. "/begin", { gate = gate })
  eventually(function() return folders.read(keys) ~= "" end, gateway.MS)
  victim.process:signal "kill"
  eventually(function() return victim.process.result end, gateway.MS)
  folders.write(folder .. "/" .. gate .. ".open", "")
  eventually(function()
    local outcome = post(asked, order .. "/get")
    return outcome == gate .. " " .. receipt, outcome
  end, gateway.MS)
  assert.matches("^(%S+\n)%1$", folders.read(keys))
  print("ok", gate)
end

restart(nodes[1])
assert.is_false((select(2, nodes[1]:post(order_on(nodes[1], nodes[1]) .. "/decline", {}))))
fail_over("to_the_previous_release", nodes[1], nodes[2], "unset")
restart(nodes[1])
restart(nodes[2])
fail_over("from_the_previous_release", nodes[3], nodes[1], "unset")
restart(nodes[3])
assert.equal(422, (nodes[1]:post(order_on(nodes[3], nodes[1]) .. "/decline", {})))
fail_over("within_this_release", nodes[3], nodes[1], "set")
