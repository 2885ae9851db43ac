-- A new kind of problem that allows a stop holds up no upgrade, whichever release asks and whichever is asked.
-- `make mixed` runs this.
--
--   eval "$(make env)"; lua5.4 spec/upgrade/old_ready.lua OTHER_TREE
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local free_ports = require "spec.support.free_ports"
local gateway = require "spec.support.gateway"

local other = assert(arg[1], "which other tree?")
local _ <close> = setmetatable({}, { __close = function() gateway.finish() end })

local file = folders.new() .. "/app.lua"
folders.write(file, 'require "phub.actor"("counter", { state = {} })')
local addresses, nodes = {}, {}
for i, port in ipairs(free_ports(2)) do addresses[i] = "127.0.0.1:" .. port end
for i, tree in ipairs { false, other } do
  nodes[i] = gateway.serve(file, { tree = tree or nil, args = {
    "--listen", addresses[i], "--join", table.concat(addresses, ","), "--cluster-size", "2",
    "--max-connections", "8", "--io-timeout", "600000",
  } })
end
for _, node in ipairs(nodes) do node:await_ready() end
for _ = 1, 9 do nodes[1]:connect() end

for _, address in ipairs(addresses) do
  local function run(tree, name, ...)
    local process = gateway.phub({ name, "--at", address, ... }, { env = {} }, tree)
    return process:wait(2 * gateway.MS).code, process.out .. process.errors
  end
  eventually(function()
    local _, output = run(nil, "status", "--json")
    return output:find '"kind": ?"gateway_full"', output
  end, gateway.MS)
  for _, tree in ipairs { false, other } do
    local code, output = run(tree, "ready", "--wait", "20")
    assert(code == 0, output)
    code, output = run(tree, "status")
    assert(code == 1 and output:find "is full.*%-%-max%-connections", output)
  end
end
print("ok", "a full gateway is listed by both releases, and holds up the `phub ready` of neither")
