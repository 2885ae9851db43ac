-- extra: needs Python
-- skip: thread valgrind (real nodes)
-- `phub forget` in a terminal.
local json = require "phub.json"
local eventually = require "spec.support.eventually"
local folders = require "spec.support.folders"
local free_ports = require "spec.support.free_ports"
local gateway = require "spec.app.support.gateway"
local os_process = require "spec.support.os_process"

local MS = gateway.MS
local SHELVES = 50 -- so that each pair of nodes has some

local function serve()
  local nodes, addresses = {}, {}
  for i, port in ipairs(free_ports(3)) do addresses[i] = "127.0.0.1:" .. port end
  for i, address in ipairs(addresses) do
    nodes[i] = gateway.serve("spec/app/support/shelves.lua", {
      secret = gateway.SECRET, storage = folders.new(),
      args = { "--listen", address, "--join", table.concat(addresses, ","), "--cluster-size", "3" },
    })
  end
  for _, node in ipairs(nodes) do node:await_ready() end
  for i = 1, SHELVES do
    assert.equal(200, (nodes[1]:post(("/shelf/%d/fill"):format(i), { name = "log", count = 1, bytes = 10 })))
  end
  return nodes
end

describe("phub forget in a terminal", function()
  after_each(gateway.finish)

  it("asks before it gives up the only copy of a state", function()
    local nodes = serve()
    local at, holder = nodes[1].name, nodes[3].name
    local function count_only_copies()
      local process = gateway.phub { "forget", "--at", at, holder, "--dry-run", "--json" }
      process:wait(MS)
      return process.out ~= "" and json.decode(process.out).only_copies
    end
    local function forget(name)
      return gateway.own(os_process.start("python3", {
        args = { "spec/support/terminal.py", os_process.interpreter(), "lua/bin/phub", "forget", "--at", at, name },
      }))
    end
    local function assert_exit(code, terminal)
      terminal:wait(MS)
      assert.equal(("exit %d restored\n"):format(code), terminal.out, terminal.errors)
    end
    local function answer(word)
      local terminal = forget(holder)
      terminal:expect_error("has the only copy of %d+ states?%. Forget .*%[y/N%]", MS)
      terminal:write(json.encode(word .. "\r") .. "\n")
      return terminal
    end

    nodes[2].process:signal "stop" -- so that it repairs nothing between the two crashes
    for i = 3, 2, -1 do nodes[i].process:signal "kill" end
    eventually(function() return nodes[1]:metrics():find('phub_hub_nodes{hub="actors"} 1', 1, true) end, MS)
    eventually(function() return count_only_copies() == 0 end, MS)
    eventually(function() return nodes[1]:metrics():find('phub_hub_missing_nodes{hub="actors"} 2', 1, true) end, MS)
    local first = forget(nodes[2].name)
    first:expect_error("may have states that no running node knows of%. Forget .*%[y/N%]", MS)
    first:write(json.encode "y\r" .. "\n")
    assert_exit(0, first)
    assert_exit(1, answer "n")
    assert.is_true(count_only_copies() > 0)
    assert_exit(0, answer "y")
    assert.equal(0, count_only_copies())
  end)
end)
