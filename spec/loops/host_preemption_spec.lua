-- Preemption in a C program that changes its signals.
local compile_host = require "spec.support.compile_host"
local logs = require "spec.support.logs"
local os_process = require "spec.support.os_process"

-- Ends only if the loop is preempted.
local SPIN = [[
  require "phub".run(function()
    local process, is_done = require "phub.process", false
    process.spawn(function() is_done = true end)
    while not is_done do end
  end)
]]

describe("in a host program, a process is preempted", function()
  local path

  setup(function() path = compile_host "spec/support/host.c" end)
  teardown(function() os.remove(path) end)
  after_each(os_process.finish)

  local function run(code)
    local p = os_process.start(path, { args = { ("local SPIN = %q local spin = load(SPIN) %s"):format(SPIN, code) } })
    assert.same({ code = 0 }, p:wait(), p.errors)
    return logs.without_slowness(p.errors)
  end

  for situation, code in pairs {
    ["in a new state after a fork"] = [[
      local state = host.open()
      host.run(state, SPIN)
      host.close(state)
      host.fork()
      spin()]],
    ["on a thread that inherits a mask"] = "host.block_signals() host.join(host.start_thread(SPIN))",
    ["after the host has blocked its signals between two runs"] = "spin() host.block_signals() spin()",
    ["in a new state after the host has reset its signals"] = "spin() host.reset_signals() host.run(host.open(), SPIN)",
    ["after the host has reset and blocked its signals between two turns"] = [[
      local phub, is_done = require "phub", false
      phub.process.spawn(function() end)
      phub.turn()
      host.reset_signals()
      host.block_signals()
      phub.process.spawn(function() while not is_done do end end)
      phub.process.spawn(function() is_done = true end)
      repeat phub.turn() until is_done]],
  } do
    it(situation, function() assert.equal("", run(code)) end)
  end

  it("again after it has blocked the signal itself, which is logged once", function()
    local log = run [[
      local phub = require "phub"
      phub.run(function()
        local is_done = false
        phub.process.spawn(function() end)
        host.block_signals()
        local began = os.clock()
        while os.clock() - began < 0.5 do end
        phub.process.sleep(1)
        phub.process.spawn(function() is_done = true end)
        while not is_done do end
      end)]]
    assert.matches("^[^\n]*warn: processes cannot be preempted: SIGURG is blocked[^\n]*\n$", log)
  end)
end)
