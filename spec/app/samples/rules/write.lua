-- Writes the backup for a rule's program. TREE is the built tree of the last release that lacks the rule.
--
--   lua5.4 spec/app/samples/rules/write.lua TREE RULE
local gateway = require "spec.app.support.gateway"
local uv = require "luv"

local tree, rule = assert(arg[1], "which built tree?"), assert(arg[2], "which rule?")
local sample = "spec/app/samples/rules/" .. rule

local ok, err = xpcall(function()
  local node = gateway.serve(sample .. ".lua", { tree = tree, secret = gateway.SECRET }):await_ready()
  local function phub(...)
    local process = gateway.phub({ ... }, { env = { PHUB_NODE = node.name } }, tree)
    assert(process:wait(gateway.MS).code == 0, process.errors)
  end
  phub("call", "case:1", "begin")
  uv.sleep(2000)
  phub("backup", sample .. ".phub")
  node.process:signal "kill"
end, debug.traceback)
gateway.finish()
assert(ok, err)
