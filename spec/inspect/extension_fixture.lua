-- What extension_spec.lua shares with its counterpart in spec/app.
local os_process = require "spec.support.os_process"

-- Prints whether a problem and a metric of actors exist, and which folders of the application layer were loaded.
local PROGRAM = [[
  local phub = require "phub"
  local function print_loaded()
    local loaded = {}
    for _, name in ipairs { "operator", "once", "actor", "gateway", "find" } do
      if package.loaded["phub.app." .. name] then table.insert(loaded, name) end
    end
    print("loaded: " .. table.concat(loaded, " "))
  end
  local hub = assert(phub.start_link { hub_id = "h" })
  assert(hub:call(require "spec.support.children".spec "c", "args"))
  print_loaded()
  phub.run(function()
    local ask = require "phub.peer.ask"
    print(ask.answer { "status", 1000 }.hubs[1].children)
    print(require "phub.inspect.why".text(ask.answer { "why", "c" }[1]):match "^runs")
    print(ask.answer { "measure_here", "memory", {} }[1].id)
    assert(ask.answer { "memory_here" })
    assert(ask.answer { "verify_here", "h", false, true })
    assert(require "phub.inspect.processes.report".of(hub:get_pid "c", {}))
    print(select(2, ask.answer { "actor_history", "a:1" }).code)
    local text = require "phub.inspect.prometheus".text()
    print(text:find 'kind="no_quorum"' ~= nil, text:find 'kind="undeclared_type"' ~= nil, phub.metrics().tasks)
  end)
  print_loaded()
]]

local function assert_prints(code, metrics, loaded)
  local program = os_process.lua(code)
  for _, line in ipairs { "loaded: ", "1", "runs", "c", "not_supported", metrics, loaded } do
    assert.equal(line, program:line())
  end
  program:wait()
end

return { PROGRAM = PROGRAM, assert_prints = assert_prints }
