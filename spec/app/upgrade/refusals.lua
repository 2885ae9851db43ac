-- Callers on a node of the previous release get the refusals of this one, and node.async works in both directions.
-- `make mixed` runs this.
--
--   eval "$(make env)"; lua5.4 spec/app/upgrade/refusals.lua OTHER_TREE
local cluster = require "spec.support.cluster"
local eventually = require "spec.support.eventually"

local other = assert(arg[1], "which other tree?")
local OLD = {
  LUA_PATH = ("%s/lua/?.lua;%s/lua/?/init.lua;./?.lua;;"):format(other, other),
  LUA_CPATH = other .. "/build/release/?.so;;",
}
local WAIT_MS = 60000
local HUB = [[{ hub_id = "h",
  partition_tolerance_strategy = phub.strategy.partition_tolerance.static_quorum { quorum_size = 1 } }]]

local SETUP = [[
  local teller = { runs = 0 }
  function teller.start() return phub.gen_server.start_link(teller) end
  function teller.init() return {} end
  function teller.handle_call(_, code)
    if code == "ping" then return true end
    teller.runs = teller.runs + 1
    local err = require "phub.internal.error".new(code, "of another call")
    return phub.gen_server.refusing(code == "refused" and "no_funds" or err)
  end
  package.loaded.teller = teller ]]

local PLACE = [[
  local spec, node = ...
  assert(phub.call("h", spec, "ping", 30000))
  return assert(phub.migrate_child("h", spec.id, node)) ]]

local CALL = [[
  local spec, code, key = ...
  local reply, err = phub.call("h", spec, code, { key = key, timeout = 30000 })
  return reply == nil and err.code .. " " .. tostring(err.reason) ]]

local c = cluster.start(0, { hub = HUB })
local new, old = c:add(), c:add { env = OLD }
new:eval(SETUP)
old:eval(SETUP)
eventually(function() return old:eval "return #phub.nodes 'h' == 1" end, WAIT_MS)

local calls = 0
for _, spec in ipairs {
  { id = "plain" }, { id = "durable", durable = true }, { id = "once", durable = true, exactly_once = true },
} do
  spec.start = { "teller", "start" }
  new:eval_within(WAIT_MS, PLACE, spec, new.name)
  eventually(function() return old:eval("return phub.get_pid('h', ...).node", spec.id) == new.name end, WAIT_MS)
  local function check(code, key)
    local got = old:eval_within(WAIT_MS, CALL, spec, code, key)
    assert(got == code .. (code == "refused" and " no_funds" or " nil"), ("%s, %s: %s"):format(spec.id, code, got))
  end
  for _, code in ipairs { "refused", "noproc", "no_child", "busy", "exit", "noconnection" } do
    check(code)
    calls = calls + 1
    if spec.durable then
      check(code, code)
      check(code, code)
      calls = calls + 1
    end
  end
  if spec.durable then -- the old node answers from the stored key
    new:eval_within(WAIT_MS, PLACE, spec, old.name)
    check("refused", "refused")
    check("busy", "busy")
  end
end
assert(new:eval "return package.loaded.teller.runs" == calls, "a refused call was sent again")
assert(old:eval "return package.loaded.teller.runs" == 0, "a stored refusal was not found")

local result = new:eval_within(WAIT_MS, "return phub.node.async(..., 'teller', 'init'):await()", old.name)
assert(type(result) == "table", "node.async has failed")
result = old:eval_within(WAIT_MS, "return phub.node.async(..., 'teller', 'init'):await()", new.name)
assert(type(result) == "table", "node.async from the previous release has failed")
c:stop()
print("ok", "callers of the previous release get refusals, also from stored keys")
